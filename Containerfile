# The project with all it needs, for a CPU or NVIDIA GPUs. Videos, data and runs stay outside.
# Build: docker build -f Containerfile -t pvvae .
# Run:   docker run --gpus all --shm-size 8g -v "$PWD/data":/pvvae/data -v "$PWD/runs":/pvvae/runs -v "$PWD/report":/pvvae/report -v VIDEOS:/videos pvvae data prepare /videos data/mine
#        VIDEOS is the full path of your folder. Then the same line with `train configs/own/24gb.yaml` and with `report` at its end.
FROM python:3.14-slim-bookworm
# NCCL needs libibverbs and its providers for InfiniBand, and would otherwise fall back to TCP.
RUN apt-get update \
    && apt-get install -y --no-install-recommends build-essential git libibverbs1 ibverbs-providers \
    && rm -rf /var/lib/apt/lists/*
WORKDIR /pvvae
COPY . .
RUN make setup
ENV PATH=/pvvae/.venv/bin:$PATH
# NVIDIA's container runtimes, Pyxis included, add the host's driver only to images that ask for it.
ENV NVIDIA_VISIBLE_DEVICES=all NVIDIA_DRIVER_CAPABILITIES=compute,utility
ENTRYPOINT ["pvvae"]
