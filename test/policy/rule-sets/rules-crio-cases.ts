/** What a host can try that speaks as CRI-O does. */
import {
  APP_DIGEST,
  APP_IMAGE,
  added,
  appRequest,
  changed,
  type Fields,
  mount,
  OTHER_DIGEST,
  sharedFile,
} from './agent-requests.ts'
import { underCrio } from './under-crio.ts'

const KEYS = ['OCI', 'Annotations']

/** The app, under any name that the node has for its image. */
export function underCrioAs(image: string): Fields {
  const app = changed(appRequest(), [...KEYS, 'io.kubernetes.cri.image-name'], image)
  return underCrio('CreateContainerRequest', changed(app, ['storages', 0, 'source'], image))
}

const APP = underCrioAs(APP_IMAGE)

export const CRIO_CASES: readonly [string, Fields, boolean][] = [
  ['the app under CRI-O', APP, true],
  ['another registry under CRI-O', underCrioAs(`docker.io/acme/app@${APP_DIGEST}`), false],
  ['a tag that the node has for the image', underCrioAs('docker.io/acme/app:1.2'), false],
  ['a tag beside the digest', underCrioAs(`ghcr.io/acme/app:1.2@${APP_DIGEST}`), false],
  ['another digest under CRI-O', underCrioAs(`ghcr.io/acme/app@${OTHER_DIGEST}`), false],
  [
    'another source than CRI-O names',
    changed(APP, ['storages', 0, 'source'], `docker.io/acme/x@${APP_DIGEST}`),
    false,
  ],
  [
    'a device among the annotations of the pod',
    changed(APP, [...KEYS, 'cdi.k8s.io/vfio0'], 'nvidia.com/gpu=0'),
    false,
  ],
  [
    'a sandbox in the words of containerd',
    changed(APP, [...KEYS, 'io.kubernetes.cri.container-type'], 'sandbox'),
    false,
  ],
  [
    'a sandbox in the words of CRI-O',
    changed(APP, [...KEYS, 'io.kubernetes.cri-o.ContainerType'], 'sandbox'),
    false,
  ],
  [
    'users that the host wrote',
    added(APP, ['OCI', 'Mounts'], mount('/etc/passwd', sharedFile('passwd'), 'bind', ['bind'])),
    false,
  ],
  ['processors of the pod', added(APP, ['OCI', 'Process', 'Env'], 'GOMAXPROCS=2'), true],
  ['a secret as processors', added(APP, ['OCI', 'Process', 'Env'], 'GOMAXPROCS=sealed.x'), false],
]
