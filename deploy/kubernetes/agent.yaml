# Untried on a GPU. Each of these agents holds a whole card: scale them up for a sweep and to 0 afterwards, and choose
# cards and drivers with a nodeSelector. Keep them off cards that HAMi, MPS or time slicing share, where neighbours
# change what they measure. The component every-node has agents that take no card, and see every new driver.
#
# By default the GPU Operator evicts no pod that has an emptyDir, so its driver upgrade fails on this pod's node. Scale
# to 0 first, or set its Helm value driver.upgradePolicy.gpuPodDeletion.deleteEmptyDir=true, which holds for all pods.
# With autoUpgrade=false its driver manager evicts instead, and needs DRAIN_DELETE_EMPTYDIR_DATA=true in driver.manager.env.
apiVersion: apps/v1
kind: Deployment
metadata: {name: agent}
spec:
  replicas: 1
  strategy: {type: Recreate} # a second card may not be free
  selector: {matchLabels: {app.kubernetes.io/name: oomfleet-agent}}
  template:
    metadata: {labels: {app.kubernetes.io/name: oomfleet-agent}}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      terminationGracePeriodSeconds: 60 # more than --drain-time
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
            - --on-demand # no alert when it has been scaled to 0
          env:
            - {name: HOME, value: /var/lib/oomfleet}
            - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
          envFrom: [{secretRef: {name: agent-s3}}]
          ports: [{name: metrics, containerPort: 7401}]
          readinessProbe: {httpGet: {path: /healthz, port: metrics}}
          resources:
            requests: {cpu: 2, memory: 32Gi}
            limits: {nvidia.com/gpu: 1}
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
