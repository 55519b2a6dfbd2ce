import { describeCloud } from './cloud.ts'

describeCloud('azure')
