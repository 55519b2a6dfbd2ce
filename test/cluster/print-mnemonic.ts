/**
 * A pod's program: prints the mnemonic of an app. Outside the simulator, operators refuse simulated
 * evidence, so it runs the helper's quorum round against `/app/sign`. Its argument is an eigenx.toml.
 */
import { parseEigenxToml } from '../../helper/config/eigenx-toml.ts'
import { createQuorumViewer } from '../../helper/quorum/read-chain.ts'
import { deriveMnemonic } from '../../sdk/crypto/mnemonic.ts'
import { requestAppKey } from '../../toolkit/cli/go-client/app-key.ts'

const config = parseEigenxToml(process.argv[2] ?? '')
const view = { ...(await createQuorumViewer(config)()), isGo: false }
const appKey = await requestAppKey(view, { appId: config.appId, threshold: 0, adminKey: undefined })
process.stdout.write(
  JSON.stringify({ mnemonic: deriveMnemonic(appKey), version: view.attestationTime }),
)
