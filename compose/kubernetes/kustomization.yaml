# muster on Kubernetes; see README.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: muster
resources: [base]
components:
  # - postgres # two brokers, with their jobs in PostgreSQL
  # - scaling # more workers when jobs wait; needs KEDA
images:
  - {name: muster, newName: registry.example.org/muster, newTag: "1"}
