/** The style sheet of the HTML report. @module */
export const STYLE = `
:root { color-scheme: light dark; --page: #f5f6f8; --card: #fff; --text: #16202c; --soft: #5a6675;
  --line: #dde2e8; --good: #13753f; --bad: #bd2130; --open: #8a5a00 }
@media (prefers-color-scheme: dark) { :root { --page: #10151c; --card: #19212b; --text: #e6ebf1;
  --soft: #9aa7b6; --line: #2e3947; --good: #56cc8a; --bad: #ff8089; --open: #e8b64c } }
* { box-sizing: border-box; margin: 0 }
body { background: var(--page); color: var(--text); font: 15px/1.5 system-ui, sans-serif; overflow-wrap: anywhere }
main { max-width: 66rem; margin: auto; padding: 1.5rem 1.25rem 3rem }
code { font: .82rem/1.5 ui-monospace, monospace; font-variant-ligatures: none }
small, dt, th, summary, footer, .brand { color: var(--soft) }
h1 { font-size: 2rem; line-height: 1.15; color: var(--tone) }
h2 { font-size: 1.05rem; margin: 1.75rem 0 .6rem }
h3 { font-size: 1rem }
.brand { font-size: .85rem; margin-bottom: .75rem }
.passed { --tone: var(--good) } .failed { --tone: var(--bad) } .unknown { --tone: var(--open) }
.unused { --tone: var(--soft) }
header, .card, .chain li { background: var(--card); border: 1px solid var(--line); border-radius: 10px }
header { display: grid; grid-template-columns: auto 1fr auto; gap: 1.25rem; align-items: center;
  padding: 1.5rem; border-top: 5px solid var(--tone) }
.mark { display: grid; place-items: center; width: 1.5em; height: 1.5em; border-radius: 50%;
  background: var(--tone); color: var(--card); font-weight: 700; line-height: 1 }
header .mark { font-size: 2.4rem }
.subject { font-size: 1.1rem; font-weight: 600 }
.failure { margin-top: .5rem } .failure b { color: var(--bad) }
dl { display: grid; grid-template-columns: auto 1fr; gap: .1rem .75rem; font-size: .85rem; max-width: 26rem }
dt, th { white-space: nowrap }
.notice { margin-top: .75rem; padding: .6rem 1rem; border-radius: 8px; border: 1px solid var(--open);
  background: color-mix(in srgb, var(--open) 9%, var(--card)) }
header .notice { grid-column: 1 / -1; margin-top: -.5rem }
.divider > * { border-top: 1px solid var(--line) }
ol { list-style: none; padding: 0 }
.chain { display: grid; grid-template-columns: repeat(5, 1fr); gap: 1.4rem }
.chain li { position: relative; display: grid; grid-template: auto 1fr auto / auto 1fr; gap: .4rem .5rem;
  padding: .8rem; font-size: .9rem }
.chain .value, .chain small { grid-column: 1 / -1 }
.chain small { color: var(--tone) }
.chain li.failed { border-color: var(--bad) } .chain li.unknown { border-style: dashed }
.chain li + li::before { content: "→"; position: absolute; left: -1.4rem; top: 40%; width: 1.4rem;
  text-align: center; color: var(--soft) }
.check { display: grid; grid-template-columns: 6.8rem 14.5rem 1fr; gap: .75rem; padding: .7rem 1.1rem }
.check + .check { border-top: 1px solid var(--line) }
.badge, .tag { padding: .12rem .6rem; border-radius: 1rem; font-size: .8rem; white-space: nowrap }
.badge { font-weight: 600; color: var(--tone); background: color-mix(in srgb, var(--tone) 13%, var(--card)) }
.tag { border: 1px solid var(--line) }
.warning { color: var(--open) } .warning::before { content: "Warning: "; font-weight: 600 }
summary { cursor: pointer; font-size: .85rem }
table { border-collapse: collapse; width: 100% }
th { font-size: .82rem; font-weight: 500; text-align: left; vertical-align: baseline; padding-right: 1rem }
.lines th { width: 1% } .lines td { vertical-align: baseline } .lines code { white-space: pre-wrap }
.runs th, .review th { min-width: 8rem } .runs table, .review table { margin: .4rem 0 }
/* The shade shows a space at which a value wraps, and the rule shows where the next value begins. */
.review td code { white-space: break-spaces; background: color-mix(in srgb, var(--soft) 14%, var(--card)) }
.review tr + tr { border-top: 1px dotted var(--line) }
.heading > * { padding-top: .4rem } .heading code { font-weight: 700 }
.card + .card { margin-top: .6rem } .review { border-left: 5px solid var(--tone) }
.limits { grid-column: 1 / -1; border-top: 1px solid var(--line); padding-top: .8rem; font-size: .88rem }
.limits ul { padding-left: 1.1rem; color: var(--soft) }
.added * { color: var(--good) } .removed * { color: var(--bad) }
.padded { padding: 1rem 1.25rem }
.timeline li { position: relative; margin-left: .4rem; padding: 0 0 1rem 1.4rem; border-left: 2px solid var(--line) }
.timeline li:last-child { border-color: transparent; padding-bottom: 0 }
.timeline li::before { content: ""; position: absolute; left: -8px; top: 4px; width: 10px; height: 10px;
  border-radius: 50%; border: 2px solid var(--tone); background: var(--tone) }
.timeline .pending { border-left-style: dashed }
.timeline .pending::before { background: var(--card); border-color: var(--open) }
.pending .tag { color: var(--open); border-color: var(--open); font-weight: 600 }
.finding { color: var(--tone); font-size: .9rem }
.operators { margin-top: .5rem } .operators td { border-top: 1px solid var(--line); padding: .35rem 1rem .35rem 0 }
footer { margin-top: 1.75rem; font-size: .85rem }
@media (max-width: 52rem) { header, .chain { grid-template-columns: 1fr } th { white-space: normal }
  main { padding: 1rem .75rem 2rem } header, .padded { padding: 1rem } h1 { font-size: 1.6rem }
  header .mark { display: none } .lines th { min-width: 5.5rem; padding-right: .5rem }
  .check { grid-template-columns: 6.8rem 1fr; gap: .25rem } .check > :last-child { grid-column: 1 / -1 }
  .chain li + li::before { content: "↓"; left: 1rem; top: -1.4rem } }
`
