apiVersion: apps/v1
kind: Deployment
metadata: {name: muster-scheduler}
spec:
  replicas: 1
  selector:
    matchLabels: {app: muster-scheduler}
  template:
    metadata:
      labels: {app: muster-scheduler}
    spec:
      affinity: # spreads the replicas over the nodes
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app: muster-scheduler}
      containers:
        - name: muster
          image: muster
          command: [muster, scheduler, /etc/muster/muster.yaml]
          envFrom: [configMapRef: {name: muster-client}]
          resources:
            requests: {cpu: 10m, memory: 32Mi}
          volumeMounts:
            - {name: config, mountPath: /etc/muster, readOnly: true}
      volumes:
        - {name: config, configMap: {name: muster-config}}
        - name: keys
          secret:
            items: [{key: scheduler.key, path: muster.key}, {key: broker.pub, path: broker.pub}]
