apiVersion: apps/v1
kind: Deployment
metadata: {name: muster-web}
spec:
  replicas: 2
  selector:
    matchLabels: {app: muster-web}
  template:
    metadata:
      labels: {app: muster-web}
    spec:
      affinity: # spreads the replicas over the nodes
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app: muster-web}
      containers:
        - name: muster
          image: muster
          command: [muster-web, "--listen=0.0.0.0:7680", --tokens=/keys/tokens]
          envFrom: [configMapRef: {name: muster-client}]
          resources:
            requests: {cpu: 50m, memory: 64Mi}
          livenessProbe:
            httpGet: {path: /healthz, port: 7680}
            timeoutSeconds: 5
          readinessProbe:
            httpGet: {path: /readyz, port: 7680}
            timeoutSeconds: 5
            periodSeconds: 5
          lifecycle:
            preStop: # serve until the Service has stopped sending requests here
              exec: {command: [sleep, "5"]}
      volumes:
        - name: keys
          secret:
            items:
              - {key: web.key, path: muster.key}
              - {key: broker.pub, path: broker.pub}
              - {key: tokens, path: tokens}
---
apiVersion: v1
kind: Service
metadata: {name: muster-web}
spec:
  selector: {app: muster-web}
  ports:
    - {name: http, port: 7680}
