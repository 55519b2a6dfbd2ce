# Unmodified PostgreSQL on an encrypted persistent volume. Create the app with "init --image":
# without guarded start, the host could make the password a public text.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: postgres
spec:
  serviceName: postgres
  selector:
    matchLabels: { app: postgres }
  template:
    metadata:
      labels: { app: postgres }
    spec:
      runtimeClassName: kata-qemu-snp-runtime-rs
      automountServiceAccountToken: false
      enableServiceLinks: false
      # The user "postgres" of the image. It becomes the owner of the volume.
      securityContext: { runAsUser: 999, runAsGroup: 999 }
      containers:
        - name: postgres
          image: docker.io/library/postgres:17
          env:
            - { name: PGDATA, value: /var/lib/postgresql/data }
            - { name: POSTGRES_PASSWORD, value: sealed.DB_PASSWORD }
          ports:
            - { name: postgres, containerPort: 5432 }
          readinessProbe:
            tcpSocket: { port: postgres }
          volumeMounts:
            - { name: data, mountPath: /var/lib/postgresql/data }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        volumeMode: Block
        resources:
          requests: { storage: 10Gi }
---
apiVersion: v1
kind: Service
metadata:
  name: postgres
spec:
  clusterIP: None
  selector: { app: postgres }
  ports:
    - { name: postgres, port: 5432 }
