apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources: [second-broker.yaml]
patches: [path: pair.yaml]
replicas: [{name: muster-scheduler, count: 2}]
configMapGenerator:
  - name: muster-client
    behavior: merge
    literals: # clients use whichever broker has its ports open
      - MUSTER_BROKER=tcp://muster-broker-0:7670,muster-broker-1:7670
      - MUSTER_BACKEND=tcp://muster-broker-0:7671,muster-broker-1:7671
