/**
 * The device of a persistent volume. No recording has a disk, so the recorded creation of a
 * container with a memory emptyDir gets the fields that Kata 4.1's sources add for a block device:
 * `appendBlockDevice` in the Go runtime, and `handler_devices` in the Rust runtime.
 */
import { prepareRelease } from '../../../policy/prepare/prepare.ts'
import { dataOf, podYaml } from '../prepare/kit.ts'
import { claim, VOLUMES } from '../prepare/volume-kit.ts'
import { changed, type Fields, PATH } from './agent-requests.ts'
import { RECORDED } from './recorded-pods.ts'

const DEVICE_PATH = '/dev/eigenx-volume'
export const NODE = {
  Path: DEVICE_PATH,
  Type: 'b',
  Major: 7,
  Minor: 0,
  FileMode: 0o660,
  UID: 0,
  GID: 6,
}
export const VARIABLE = 'VISIBLE_CDI_DEVICES=eigenx.dev/volume=0'
const CREATIONS = RECORDED.filter(({ kind }) => kind === 'CreateContainerRequest')

export const device = (type_: string, id: string, vm_path: string): Fields => ({
  type_,
  id,
  vm_path,
  container_path: DEVICE_PATH,
  options: [],
})

export function released(runtime: string, disk: Fields) {
  const [sandbox, recorded] = CREATIONS.filter(
    ({ recording }) => recording === `${runtime}-scratch`,
  ).map(({ request }) => Object(request))
  const image = recorded.OCI.Annotations['io.kubernetes.cri.image-name']
  const app = { name: 'app', image, command: recorded.OCI.Process.Args }
  const policyOf = (...containers: Fields[]) => {
    const yaml = podYaml({ volumes: VOLUMES }, containers) + claim()
    const imageConfigs = { [image]: { env: [PATH, 'FROM_IMAGE=1'] } }
    return dataOf(prepareRelease({ podYaml: yaml, files: {}, imageConfigs }).policyRego)
  }
  const volumeMounts = [{ name: 'data', mountPath: '/mem' }]
  const data = policyOf({ ...app, volumeMounts })
  const placeholder = Object(data).containers[0].mounts[0].volume
  const without = structuredClone(recorded)
  without.storages = without.storages.filter(({ driver }: Fields) => driver !== 'local')
  without.OCI.Mounts = without.OCI.Mounts.filter((one: Fields) => one.destination !== '/data')
  const request = JSON.parse(
    JSON.stringify(without).replaceAll('ephemeral/mem', `ephemeral/${placeholder}`),
  )
  const mount = request.OCI.Mounts.find(({ destination }: Fields) => destination === '/mem')
  mount.options = mount.options.map((option: string) => (option === 'rw' ? 'ro' : option))
  request.OCI.Process.Env.push(VARIABLE)
  without.OCI.Mounts = without.OCI.Mounts.filter((one: Fields) => one.destination !== '/mem')
  without.storages = without.storages.filter(({ driver }: Fields) => driver !== 'ephemeral')
  const attach = (to: Fields) =>
    changed(changed(to, ['devices'], [disk]), ['OCI', 'Linux', 'Devices'], [NODE])
  const ofOther = policyOf({ ...app, name: 'db', volumeMounts }, app)
  return { data, request: attach(request), attach, sandbox, without, ofOther }
}
