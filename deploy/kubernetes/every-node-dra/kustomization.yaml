# every-node for the DRA driver that NVIDIA's GPU Operator installs with gpuCluster.deployCR=true, on Kubernetes 1.34 or
# later. Other installations lack the label below, so no agent would run: see docs/reference/kubernetes.md.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
components: [../every-node]
resources: [claim.yaml]
patches:
  # Whoever may create claims in a namespace with this label can reach every GPU.
  - target: {kind: Namespace}
    patch: |
      - {op: add, path: /metadata/labels/resource.kubernetes.io~1admin-access, value: "true"}
  # The GPU Operator gives its DRA nodes no label for clients. It changes that of its validator for a driver upgrade.
  - target: {kind: DaemonSet, name: node-agent}
    patch: |
      - {op: replace, path: /spec/template/spec/nodeSelector, value: {nvidia.com/gpu.deploy.dra-validator: "true"}}
      - {op: remove, path: /spec/template/spec/runtimeClassName}
      - {op: test, path: /spec/template/spec/containers/0/env/0/name, value: NVIDIA_VISIBLE_DEVICES}
      - {op: remove, path: /spec/template/spec/containers/0/env/0}
      - op: add
        path: /spec/template/spec/resourceClaims
        value: [{name: cards, resourceClaimTemplateName: all-cards-v2}]
      - {op: add, path: /spec/template/spec/containers/0/resources/claims, value: [{name: cards}]}
