# every-node for a GPU Operator with cdi.nriPluginEnabled, which has no runtime class nvidia. Add this namespace to
# NRI_MANAGEMENT_CDI_DEVICE_NAMESPACES in its Helm value toolkit.env.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
components: [../every-node]
patches:
  - target: {kind: DaemonSet, name: node-agent}
    patch: |
      - {op: remove, path: /spec/template/spec/runtimeClassName}
      - op: add
        path: /spec/template/metadata/annotations
        value: {nvidia.cdi.k8s.io/container.agent: management.nvidia.com/gpu=all}
