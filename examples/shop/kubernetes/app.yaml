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
