apiVersion: apps/v1
kind: StatefulSet
metadata: {name: muster-broker}
spec:
  replicas: 1 # more replicas require PostgreSQL, or each would have a separate set of jobs
  serviceName: muster-broker
  podManagementPolicy: Parallel # in a pair, neither waits for the other to start
  selector:
    matchLabels: {app: muster-broker}
  template:
    metadata:
      labels: {app: muster-broker}
    spec:
      containers:
        - name: muster
          image: muster
          command: [musterd]
          env:
            - {name: MUSTERD_FRONTEND, value: "tcp://0.0.0.0:7670"}
            - {name: MUSTERD_BACKEND, value: "tcp://0.0.0.0:7671"}
            - {name: MUSTERD_FEED, value: "tcp://0.0.0.0:7672"}
            - {name: MUSTERD_DATA, value: /var/lib/muster/data}
            - {name: MUSTERD_KEY, value: /keys/broker.key}
            - {name: MUSTERD_KEYS, value: /keys/keys}
            - {name: MUSTERD_MAX_MEMORY, value: 768MiB} # below the limit, for an orderly restart
          resources:
            requests: {cpu: 250m, memory: 256Mi}
            limits: {memory: 1Gi}
          # No probe uses the network, because a standby's ports are closed.
          startupProbe:
            exec: {command: [musterd, --probe]}
            timeoutSeconds: 5
            periodSeconds: 2
            failureThreshold: 150
          livenessProbe:
            exec: {command: [musterd, --probe]}
            timeoutSeconds: 5
          readinessProbe: # a standby must count as ready, or a rolling update would wait forever
            exec: {command: [sh, -c, "musterd --probe | grep -x -e serving -e standby"]}
            timeoutSeconds: 5
            periodSeconds: 5
          volumeMounts:
            - {name: data, mountPath: /var/lib/muster}
      volumes:
        - name: keys
          secret:
            items: [{key: broker.key, path: broker.key}, {key: keys, path: keys}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
---
# Each broker has its own Service, which keeps its address when the pod is replaced.
apiVersion: v1
kind: Service
metadata: {name: muster-broker-0}
spec:
  selector: {statefulset.kubernetes.io/pod-name: muster-broker-0}
  publishNotReadyAddresses: true # clients need not wait for a probe
  ports:
    - {name: frontend, port: 7670}
    - {name: backend, port: 7671}
    - {name: feed, port: 7672}
