apiVersion: apps/v1
kind: Deployment
metadata: {name: webhook}
spec:
  replicas: 2
  selector: {matchLabels: {app.kubernetes.io/name: oomfleet-webhook}}
  template:
    metadata: {labels: {app.kubernetes.io/name: oomfleet-webhook}}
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
          labelSelector: {matchLabels: {app.kubernetes.io/name: oomfleet-webhook}}
      containers:
        - name: webhook
          image: oomfleet-coordinator
          args:
            - webhook
            - --format=kubernetes # or hami, or mps with --mps-replicas; for KAI see kustomization.yaml
            - --listen=:8443
            - --cert-file=/run/oomfleet/webhook.pem
            - --key-file=/run/oomfleet/webhook.key
            - --server=https://api.oomfleet.svc:7400
            - --ca=/run/oomfleet/ca.pem
            - --token-file=/run/oomfleet/webhook.token
            - --verbose
          ports: [{name: https, containerPort: 8443}]
          readinessProbe: {httpGet: {path: /healthz, port: https, scheme: HTTPS}}
          resources: {requests: {cpu: 50m, memory: 64Mi}}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts: [{name: keys, mountPath: /run/oomfleet}]
      volumes:
        - {name: keys, secret: {secretName: webhook, defaultMode: 0440}}
---
apiVersion: v1
kind: Service
metadata: {name: webhook}
spec:
  selector: {app.kubernetes.io/name: oomfleet-webhook}
  ports: [{port: 443, targetPort: https}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
# Webhooks run in the order of these names. If HAMi's came first, it would give each pod a whole GPU.
metadata: {name: 00-oomfleet}
webhooks:
  - name: quota.oomfleet.svc
    admissionReviewVersions: [v1]
    sideEffects: None
    failurePolicy: Ignore # without the webhook, pods start as they were written
    timeoutSeconds: 17 # a range of lengths may take 15
    clientConfig:
      service: {namespace: oomfleet, name: webhook, path: /mutate}
      caBundle: "" # kustomization.yaml fills it in
    rules:
      - {operations: [CREATE], apiGroups: [""], apiVersions: [v1], resources: [pods]}
    matchConditions: # no other pod is sent here or waits; Kubernetes 1.28 and later
      - name: asks-for-a-quota
        expression: >-
          has(object.metadata.annotations) &&
          ('oomfleet/workload' in object.metadata.annotations || 'oomfleet/seq-len' in object.metadata.annotations)
