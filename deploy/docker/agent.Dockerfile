# UNTRIED: this image has been neither built nor run on a GPU. After `make dist`:
#
#   buildah build -f deploy/docker/agent.Dockerfile -t oomfleet-agent dist
#
# A boundary holds for the PyTorch that it was measured with, so build on the image
# that your jobs run in: --build-arg BASE=your-image --build-arg PACKAGES=
ARG BASE=python:3.12-slim
FROM ${BASE}
USER root
ARG PACKAGES="torch==2.11.0 transformers==5.17.0"
RUN [ -z "$PACKAGES" ] || python3 -m pip install --no-cache-dir $PACKAGES
COPY root/usr/bin/fleetctl /usr/bin/fleetctl
# PyTorch looks its user's name up.
RUN useradd --non-unique --uid 65532 --create-home --home-dir /var/lib/oomfleet oomfleet
ENV NVIDIA_DRIVER_CAPABILITIES=compute,utility
USER 65532:65532
ENTRYPOINT ["/usr/bin/fleetctl"]
CMD ["agent", "--config", "/etc/oomfleet/fleet.yaml"]
