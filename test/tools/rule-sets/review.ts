export { deriveRow, missingIn, RuleReview, renderTable } from '../../../policy/rule-sets/review.ts'
