# For the KAI scheduler. It sets the webhook's format, and lets it read whether KAI shares GPUs.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources: [account.yaml]
patches:
  - target: {kind: Deployment, name: webhook}
    patch: |
      - {op: add, path: /spec/template/spec/serviceAccountName, value: webhook}
      - {op: replace, path: /spec/template/spec/automountServiceAccountToken, value: true}
      - {op: add, path: /spec/template/spec/containers/0/args/-, value: --format=kai}
      - {op: add, path: /spec/template/spec/containers/0/args/-, value: --kai-account=/var/run/secrets/kubernetes.io/serviceaccount}
