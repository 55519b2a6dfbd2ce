# The image of kms/deploy/Dockerfile, by digest: registry.example.com/eigenx-tee@sha256:…
image: ""
# For a private registry: [{ name: registry-login }]
imagePullSecrets: []

# operator.toml, as `eigenx-tee kms init` writes it: --set-file config=operator.toml
# In the pod it lies beside the keys, so their names stay. Three lines differ from those of a
# machine: [listen] host = "0.0.0.0", [store] path = "/var/lib/eigenx-tee/operator.db", and with
# metrics [metrics] host = "0.0.0.0".
config: ""

# A change of only guests, TCB floors or listed members restarts no pod. Set it only with an image of 0.4.0 or later: an
# earlier operator would not notice the change, and keep serving a guest that you removed.
reloadGuests: false

# A Secret with the operator's key files:
#   kubectl create secret generic eigenx-tee-keys --from-file=signing.key --from-file=store.key
keysSecret: eigenx-tee-keys

# Several operators of one team, as `eigenx-tee network create --team` writes them: by number, each with
# address, url, signingKey and storeKey, and optionally maintenance. The address is the account's, whose key
# stays outside the cluster with --account-key. The operators share `config`, and keysSecret is then
# optional. One Ingress has the hosts of all their URLs. An entry with `retired` gets no pod.
operators: {}

# A team's StatefulSets that keep their current pod, separated by spaces. ../upgrade-team.sh sets this.
held: ""

# An rclone sidecar copies each operator's encrypted backups to a bucket outside the cluster.
offsite:
  # An rclone remote and path, such as backups:my-bucket/kms. Each operator gets a folder there.
  to: ""
  # Defines that remote: --set-file offsite.config=rclone.conf
  config: ""
  # An image with rclone and a shell. Empty: rclone's own, from Docker Hub.
  image: ""

# Environment variables, as in a container's `env`. To trust a private CA, add its file to keysSecret:
#   [{ name: NODE_EXTRA_CA_CERTS, value: /etc/eigenx-tee/ca.crt }]
extraEnv: []

# The chart refuses more than one unless [store] has the url of a PostgreSQL database.
replicas: 1

# Stops the operator, and runs one idle pod with its volume, keys and configuration: for `kms restore`,
# `kms recover` and other commands that need the store for themselves.
maintenance: false

# Kubernetes refuses to change these in an installed StatefulSet. See "Grow the volume" in
# docs/how-to/deploy-an-operator.md.
storage:
  size: 1Gi
  # ReadWriteOnce for a volume that does not offer ReadWriteOncePod.
  accessMode: ReadWriteOncePod
  # Absent: the cluster's default.
  className: null

resources:
  requests: { cpu: 250m, memory: 256Mi }
  limits: { memory: 1Gi }

# As in a pod's spec.
nodeSelector: {}
tolerations: []
affinity: {}

# Pods and the other operators reach this one at listen.public_url, over TLS. List the addresses of
# the ingress controller in listen.trusted_proxies.
ingress:
  host: ""
  className: null
  tlsSecret: eigenx-tee-tls
  annotations: {}

# ServiceMonitor and PrometheusRule of the Prometheus operator, and a dashboard for Grafana's sidecar.
# true, false, or auto: if the cluster has both kinds, and `config` serves metrics.
monitoring: auto
# The labels by which your Prometheus selects both. For kube-prometheus-stack: { release: ITS-RELEASE }
monitoringLabels: {}
