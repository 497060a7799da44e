apiVersion: v1
kind: Service
metadata: {name: app}
spec:
  type: NodePort
  selector: {app: shop}
  ports: [{port: 8000}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: app}
spec:
  replicas: 2
  selector:
    matchLabels: {app: shop}
  template:
    metadata:
      labels: {app: shop}
    spec:
      containers:
        - name: shop
          image: swarmproof-shop:1
          args: [gunicorn, "--bind=0.0.0.0:8000", --preload, --no-control-socket, --access-logfile=-, "shop:app"]
          env:
            - {name: DATABASE_URL, value: "postgresql://postgres@db/postgres"}
            - name: PGPASSWORD
              valueFrom: {secretKeyRef: {name: db, key: password}}
          readinessProbe: # a new pod gets requests, and an old one is stopped, only once this passes
            httpGet: {path: /health, port: 8000}
            periodSeconds: 1
            timeoutSeconds: 5
          lifecycle: # requests keep arriving for a moment after a pod is told to stop
            preStop: {sleep: {seconds: 3}}
