apiVersion: apps/v1
kind: Deployment
metadata: {name: muster-worker}
spec: # `replicas` is omitted so that reapplying this file does not undo scaling
  minReadySeconds: 70 # above --load-timeout, so that a release that cannot boot stops the rollout
  selector:
    matchLabels: {app: muster-worker}
  template:
    metadata:
      labels: {app: muster-worker}
    spec:
      terminationGracePeriodSeconds: 75 # 15 more than --drain-timeout
      containers:
        - name: muster
          image: muster # replace with your application's image
          # Replace with your library's command, such as [bundle, exec, muster, work]. See the README.
          command: [muster-worker, "--exec=nap=sleep 5; echo rested"]
          args: [--load-timeout=60s, --drain-timeout=60s, --slots=4]
          envFrom: [configMapRef: {name: muster-client}]
          env: # for handlers that submit jobs
            - {name: MUSTER_URL, value: "http://muster-web:7680"}
            - name: MUSTER_API_TOKEN
              valueFrom:
                secretKeyRef: {name: muster-keys, key: app.token}
          resources:
            requests: {cpu: 250m, memory: 256Mi}
          volumeMounts:
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: tmp, emptyDir: {}}
        - name: keys
          secret:
            items: [{key: worker.key, path: muster.key}, {key: broker.pub, path: broker.pub}]
