# With adminAccess, the claim reaches all of a node's cards, and other claims still get them.
apiVersion: resource.k8s.io/v1
kind: ResourceClaimTemplate
metadata: {name: all-cards-v2} # Kubernetes refuses to change a template, so each change needs a new name
spec:
  spec:
    devices:
      requests:
        - name: cards
          exactly:
            deviceClassName: gpu.nvidia.com
            allocationMode: All
            adminAccess: true
            # Where cards are shared, a claim without an amount wants all their memory, and waits for every job to end.
            capacity: {requests: {memory: 1Mi}}
            # Otherwise one tainted card would keep the agents off all the others.
            tolerations: [{operator: Exists}]
