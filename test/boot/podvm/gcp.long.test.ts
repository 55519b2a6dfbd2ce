import { describeCloud } from './cloud.ts'

describeCloud('gcp')
