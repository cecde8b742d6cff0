# Edit fleet.yaml and the images below, run ./make-keys, then: kubectl apply -k .
# For the webhook alone, take out coordinator.yaml and agent.yaml and set its --server.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: oomfleet # also in the host names of fleet.yaml, webhook.yaml and make-keys
resources: [namespace.yaml, coordinator.yaml, agent.yaml, webhook.yaml]
# For an agent on every GPU node, name one of every-node, every-node-nri and every-node-dra. For the KAI scheduler, add kai.
# components: [every-node]
# Keep a release's own tag. With one that moves, a restarted pod would upgrade itself, and could change the raft format.
images:
  - {name: oomfleet-coordinator, newName: registry.example/oomfleet-coordinator, newTag: 0.16.0}
  - {name: oomfleet-agent, newName: registry.example/oomfleet-agent, newTag: 0.16.0}
configMapGenerator:
  - {name: fleet, files: [fleet.yaml]}
secretGenerator:
  - name: coordinator
    files: [keys/ca.pem, keys/coordinator.pem, keys/coordinator.key, keys/tokens, queue.nk=keys/coordinator.nk]
  - name: agent
    files: [keys/ca.pem, queue.nk=keys/agent.nk]
  - name: webhook
    files: [keys/ca.pem, keys/webhook.pem, keys/webhook.key, keys/webhook.token]
  - {name: coordinator-s3, envs: [keys/coordinator-s3.env]}
  - {name: agent-s3, envs: [keys/agent-s3.env]}
replacements:
  - source: {kind: Secret, name: webhook, fieldPath: "data.[ca.pem]"}
    targets:
      - select: {kind: MutatingWebhookConfiguration}
        fieldPaths: [webhooks.0.clientConfig.caBundle]
