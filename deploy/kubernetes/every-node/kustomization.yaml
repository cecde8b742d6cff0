# An agent on every GPU, where NVIDIA's device plugin hands out the cards.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources: [daemonset.yaml]
# A card must have only one agent. kubectl apply deletes nothing, so the Deployment is scaled down instead.
replicas: [{name: agent, count: 0}]
