/** Terminal layout, which commands share with the simulator. @module */
export {
  createPaint,
  describeFindings,
  needsAttention,
  type Paint,
  shorten,
} from '../terminal.ts'
