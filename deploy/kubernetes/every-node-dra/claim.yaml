# With adminAccess, the claim reaches all of a node's cards, and other claims still get them.
apiVersion: resource.k8s.io/v1
kind: ResourceClaimTemplate
metadata: {name: all-cards}
spec:
  spec:
    devices:
      requests:
        - name: cards
          exactly: {deviceClassName: gpu.nvidia.com, allocationMode: All, adminAccess: true}
