apiVersion: v1
kind: Secret
metadata: {name: db}
stringData: {password: example-only}
---
apiVersion: v1
kind: Service
metadata: {name: db}
spec:
  selector: {app: db}
  ports: [{port: 5432}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  serviceName: db
  selector:
    matchLabels: {app: db}
  template:
    metadata:
      labels: {app: db}
    spec:
      initContainers:
        - name: schema
          image: swarmproof-shop:1
          command: [cp, schema.sql, /init/]
          volumeMounts: [{name: init, mountPath: /init}]
      containers:
        - name: postgres
          image: postgres:15
          args: [postgres]
          env:
            - name: POSTGRES_PASSWORD
              valueFrom: {secretKeyRef: {name: db, key: password}}
            - {name: PGDATA, value: /data/postgres}
          readinessProbe:
            exec: {command: [pg_isready, -h, 127.0.0.1]}
            periodSeconds: 2
            timeoutSeconds: 5
          volumeMounts:
            - {name: init, mountPath: /docker-entrypoint-initdb.d}
            - {name: data, mountPath: /data}
      volumes:
        - {name: init, emptyDir: {}}
        - {name: data, emptyDir: {}} # needs no storage class, and is lost with the pod
