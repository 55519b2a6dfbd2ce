/** Terminal layout, which commands share with the simulator. @module */
export {
  createPaint,
  describeFindings,
  type Paint,
  type Style,
  shorten,
} from '../release/terminal.ts'
