/** The sidecar with its certificate in an S3 bucket, which several replicas can share. */
import { serve } from './serve.mjs'
import { openStore } from './store.mjs'

await serve(openStore, { ordersAtOnce: true })
