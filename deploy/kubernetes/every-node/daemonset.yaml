# Untried on a kubelet with a GPU. One pod on each GPU node runs an agent for each card. It reserves none, works only on
# those that are idle, and frees a card within two seconds when another process appears.
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: node-agent}
spec:
  selector: {matchLabels: {app.kubernetes.io/name: oomfleet-node-agent}}
  updateStrategy: {rollingUpdate: {maxUnavailable: 25%}} # and no surge, because a card must have only one agent
  template:
    metadata: {labels: {app.kubernetes.io/name: oomfleet-node-agent}}
    spec:
      nodeSelector:
        # The GPU Operator, from 26.7, sets this label. It changes it to stop this pod for a driver upgrade.
        nvidia.com/gpu.deploy.client: "true"
        # Nodes that give their cards to virtual machines have that label too, but not this one.
        nvidia.com/gpu.deploy.device-plugin: "true"
      runtimeClassName: nvidia
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      tolerations: [{key: nvidia.com/gpu, operator: Exists, effect: NoSchedule}]
      containers:
        - name: agent
          image: oomfleet-agent
          args:
            - agent
            - --config=/etc/oomfleet/fleet.yaml
            - --work-dir=/var/lib/oomfleet/agent
            - --metrics-addr=:7401
            - --host=$(NODE_NAME)
            - --all-cards
            - --only-when-idle
            - --drain-time=0s # a driver upgrade need not wait for a run, whose task goes back to the queue
          env:
            - {name: NVIDIA_VISIBLE_DEVICES, value: all}
            - {name: HOME, value: /var/lib/oomfleet}
            - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
          envFrom: [{secretRef: {name: agent-s3}}]
          ports: [{name: metrics, containerPort: 7401}]
          readinessProbe: {httpGet: {path: /healthz, port: metrics}}
          # This covers no run. Add what your largest job takes, once for each card: see docs/reference/kubernetes.md.
          resources: {requests: {cpu: 100m, memory: 2Gi}}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: config, mountPath: /etc/oomfleet}
            - {name: keys, mountPath: /run/oomfleet}
            - {name: data, mountPath: /var/lib/oomfleet}
            - {name: tmp, mountPath: /tmp}
            - {name: shm, mountPath: /dev/shm}
      volumes:
        - {name: config, configMap: {name: fleet}}
        - {name: keys, secret: {secretName: agent, defaultMode: 0440}}
        - {name: data, emptyDir: {}}
        - {name: tmp, emptyDir: {}}
        # The workers of a DataLoader pass their batches through /dev/shm, which otherwise has 64 MiB.
        - {name: shm, emptyDir: {medium: Memory, sizeLimit: 16Gi}}
