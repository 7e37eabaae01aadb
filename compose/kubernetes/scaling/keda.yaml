apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata: {name: muster-worker}
spec:
  scaleTargetRef: {name: muster-worker}
  minReplicaCount: 1 # not 0, because the metric ignores running jobs
  maxReplicaCount: 20
  advanced:
    horizontalPodAutoscalerConfig:
      behavior: # the age takes a while to fall, and is 0 as soon as workers keep up
        scaleUp:
          policies: [{type: Percent, value: 100, periodSeconds: 60}]
        scaleDown:
          stabilizationWindowSeconds: 300
          policies: [{type: Pods, value: 1, periodSeconds: 60}]
  triggers:
    - type: metrics-api
      metricType: Value # an age is not divided among the workers
      authenticationRef: {name: muster-web}
      metadata:
        url: http://muster-web.muster:7680/v1/queues # KEDA runs in another namespace
        authMode: bearer
        # GJSON query: the metric for the `default` queue, or 0 if that queue does not exist
        valueLocation: '[#(queue=="default").oldest_waiting_s,!0].0'
        targetValue: "30"
---
apiVersion: keda.sh/v1alpha1
kind: TriggerAuthentication
metadata: {name: muster-web}
spec:
  secretTargetRef:
    - {parameter: token, name: muster-keys, key: scaler.token}
