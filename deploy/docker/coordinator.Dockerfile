# Every role but the agent of a real GPU. After `make dist`, with buildah or docker:
#
#   buildah build -f deploy/docker/coordinator.Dockerfile -t oomfleet-coordinator dist
FROM scratch
COPY image/ /
COPY --chown=65532:65532 state/ /var/lib/
ENV PATH=/usr/bin HOME=/var/lib/oomfleet
USER 65532:65532
EXPOSE 7300 7400
ENTRYPOINT ["/usr/bin/fleetctl"]
CMD ["coordinator", "--config", "/etc/oomfleet/fleet.yaml"]
