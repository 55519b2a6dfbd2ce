import { describeCloud } from './cloud.ts'

describeCloud('aws')
