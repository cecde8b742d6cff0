# Untried on a real GPU. After `make dist`:
#
#   buildah build -f deploy/docker/agent.Dockerfile -t oomfleet-agent dist
#
# A boundary holds for the PyTorch that it was measured with, so build on the image
# that your jobs run in: --build-arg BASE=your-image --build-arg PACKAGES=
#
# The default is PyPI's torch, which brings CUDA 13 and needs driver 580. For an older driver, or a V100,
# build on an image with a torch for CUDA 12, as above.
ARG BASE=docker.io/library/debian:trixie-slim
FROM ${BASE}
USER root
ARG PACKAGES="torch==2.11.0 transformers==5.17.0"
# torch.compile needs a C compiler and Python's headers.
RUN [ -z "$PACKAGES" ] || { apt-get update && apt-get install -y --no-install-recommends ca-certificates g++ python3-dev python3-pip \
 && rm -rf /var/lib/apt/lists/* && PIP_BREAK_SYSTEM_PACKAGES=1 python3 -m pip install --no-cache-dir $PACKAGES; }
COPY root/usr/bin/fleetctl /usr/bin/fleetctl
# PyTorch looks its user's name up.
RUN useradd --non-unique --uid 65532 --create-home --home-dir /var/lib/oomfleet oomfleet
ENV NVIDIA_DRIVER_CAPABILITIES=compute,utility
# GKE mounts the driver's libraries here, and does not register them.
ENV LD_LIBRARY_PATH=${LD_LIBRARY_PATH:+$LD_LIBRARY_PATH:}/usr/local/nvidia/lib64
USER 65532:65532
ENTRYPOINT ["/usr/bin/fleetctl"]
CMD ["agent", "--config", "/etc/oomfleet/fleet.yaml"]
