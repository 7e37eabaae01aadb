apiVersion: apps/v1
kind: Deployment
metadata: {name: muster-alerts}
spec:
  replicas: 1
  strategy: {type: Recreate} # only one pod can use the volume at a time
  selector:
    matchLabels: {app: muster-alerts}
  template:
    metadata:
      labels: {app: muster-alerts}
    spec:
      affinity: # so that it can report the loss of a broker's node
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app: muster-broker}
      containers:
        - name: muster
          image: muster
          command: [muster-alerts, --data=/var/lib/muster/alerts, /etc/muster/muster.yaml]
          envFrom: [configMapRef: {name: muster-client}]
          resources:
            requests: {cpu: 10m, memory: 32Mi}
          volumeMounts:
            - {name: config, mountPath: /etc/muster, readOnly: true}
            - {name: data, mountPath: /var/lib/muster}
      volumes:
        - {name: config, configMap: {name: muster-config}}
        - {name: data, persistentVolumeClaim: {claimName: muster-alerts}}
        - name: keys
          secret:
            items:
              - {key: alerts.key, path: muster.key}
              - {key: broker.pub, path: broker.pub}
              - {key: webhook.url, path: webhook.url}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: muster-alerts}
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 1Gi}
