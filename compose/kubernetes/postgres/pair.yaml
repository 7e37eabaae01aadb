apiVersion: apps/v1
kind: StatefulSet
metadata: {name: muster-broker}
spec:
  replicas: 2
  minReadySeconds: 10
  template:
    spec:
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app: muster-broker}
      initContainers:
        - name: migrate # safe to run in both pods concurrently; does nothing if the schema is current
          image: muster
          command: [musterd, --migrate]
          envFrom: [secretRef: {name: muster-postgres}]
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
      containers:
        - name: muster
          envFrom: [secretRef: {name: muster-postgres}]
