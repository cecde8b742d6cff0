apiVersion: apps/v1
kind: StatefulSet
metadata: {name: coordinator}
spec:
  serviceName: coordinator
  replicas: 3 # as in fleet.yaml
  podManagementPolicy: Parallel # none is ready before two have elected a leader
  selector: {matchLabels: {app.kubernetes.io/name: oomfleet-coordinator}}
  template:
    metadata: {labels: {app.kubernetes.io/name: oomfleet-coordinator}}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: {matchLabels: {app.kubernetes.io/name: oomfleet-coordinator}}
      containers:
        - name: coordinator
          image: oomfleet-coordinator
          args: [coordinator, --config=/etc/oomfleet/fleet.yaml, --id=$(POD_NAME)]
          env:
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            # Without this, the leader's replays may take half of the node's memory. Keep it below the request.
            - {name: GOMEMLIMIT, value: 2600MiB}
          envFrom: [{secretRef: {name: coordinator-s3}}]
          ports:
            - {name: api, containerPort: 7400}
            - {name: raft, containerPort: 7300}
          readinessProbe: {httpGet: {path: /readyz, port: api, scheme: HTTPS}, periodSeconds: 2}
          resources: {requests: {cpu: 500m, memory: 3Gi}}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: config, mountPath: /etc/oomfleet}
            - {name: keys, mountPath: /run/oomfleet}
            - {name: data, mountPath: /var/lib/oomfleet}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: config, configMap: {name: fleet}}
        - {name: keys, secret: {secretName: coordinator, defaultMode: 0440}}
        - {name: tmp, emptyDir: {}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 10Gi}}
---
# The members' names, which they need before they are ready.
apiVersion: v1
kind: Service
metadata: {name: coordinator}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: oomfleet-coordinator}
  ports:
    - {name: api, port: 7400}
    - {name: raft, port: 7300}
---
# For clients, with keys/ca.pem and keys/admin.token. A coordinator listens on its pod's
# address, which kubectl port-forward does not reach: from outside the cluster use an
# Ingress, or a LoadBalancer whose name you add to the certificate in make-keys.
apiVersion: v1
kind: Service
metadata: {name: api}
spec:
  selector: {app.kubernetes.io/name: oomfleet-coordinator}
  ports: [{name: api, port: 7400}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: coordinator}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app.kubernetes.io/name: oomfleet-coordinator}}
