"""The speed, memory and links of the GPUs that we know."""

from dataclasses import dataclass

from pvvae.errors import ConfigError

GB = 10**9


@dataclass(frozen=True, kw_only=True)
class Device:
    """The specifications of a GPU model that planning uses: peak FLOP/s, memory and bandwidth."""

    name: str
    bf16_flops: float
    """Peak dense bf16 FLOP/s; data sheets print twice as much, "with sparsity"."""
    fp32_flops: float
    """Peak fp32 FLOP/s, without tensor cores; from the same sheets."""
    memory: int
    """The advertised memory, in bytes."""
    link: float
    """The one-way bandwidth to the other GPUs of the node, in bytes per second."""


PCIE = 32e9
"""The one-way bandwidth of 16 lanes of PCIe 4, in bytes per second."""

DEVICES = {
    # Links are half of what data sheets print, which count both ways: NVLink of 400, 900 and 600
    # GB/s, PCIe for all that have none.
    # NVIDIA H100 data sheet, SXM5: 1,979 TFLOPS bf16 with sparsity, 80 GB HBM3. NVIDIA publishes no
    # sheet of the H800 SXM; it is the same chip with less NVLink (400 GB/s) and fp64. Of its
    # 200 GB/s one way, 160 are delivered (DeepSeek-V3, arXiv 2412.19437).
    "h800": Device(
        name="H800", bf16_flops=989.4e12, fp32_flops=66.9e12, memory=80 * GB, link=160e9
    ),
    # NVIDIA H100 data sheet, SXM5; 989.4 dense is printed in the Hopper architecture white paper.
    "h100": Device(
        name="H100", bf16_flops=989.4e12, fp32_flops=66.9e12, memory=80 * GB, link=450e9
    ),
    # NVIDIA H200 data sheet, SXM: 1,979 TFLOPS bf16 with sparsity, 141 GB HBM3e.
    "h200": Device(
        name="H200", bf16_flops=989.4e12, fp32_flops=66.9e12, memory=141 * GB, link=450e9
    ),
    # NVIDIA A100 data sheet, 80 GB SXM: 312 TFLOPS bf16 (624 with sparsity), 80 GB HBM2e.
    "a100": Device(
        name="A100 80GB", bf16_flops=312.0e12, fp32_flops=19.5e12, memory=80 * GB, link=300e9
    ),
    # NVIDIA A40 data sheet: 149.7 TFLOPS bf16 (299.4 with sparsity), 48 GB GDDR6.
    "a40": Device(name="A40", bf16_flops=149.7e12, fp32_flops=37.4e12, memory=48 * GB, link=PCIE),
    # NVIDIA's white papers of the Ada and GA102 architectures, tables of specifications: dense bf16
    # with sums in fp32, on which a GeForce spends twice the time of a data centre's GPU.
    "4090": Device(
        name="RTX 4090", bf16_flops=165.2e12, fp32_flops=82.6e12, memory=24 * GB, link=PCIE
    ),
    "3090": Device(
        name="RTX 3090", bf16_flops=71.0e12, fp32_flops=35.6e12, memory=24 * GB, link=PCIE
    ),
    "4080": Device(
        name="RTX 4080", bf16_flops=97.5e12, fp32_flops=48.7e12, memory=16 * GB, link=PCIE
    ),
    "3070": Device(
        name="RTX 3070", bf16_flops=40.6e12, fp32_flops=20.3e12, memory=8 * GB, link=PCIE
    ),
}
"""The known GPUs, by the value of ``--device``."""

VARIANT_WORDS = {"ti", "super", "laptop", "d"}
"""Words in a GPU's name that mark a variant with a different peak."""

RESERVED = 0.08
"""The fraction of GPU memory unavailable to tensors. Our estimate for CUDA's context, NCCL's
buffers, convolution workspaces and allocator fragmentation."""


def device_named(word: str) -> Device:
    """Look up a GPU's specifications by its ``--device`` name.

    Raises:
        ConfigError: if the name is unknown; the message lists the known ones.
    """
    if word not in DEVICES:
        raise ConfigError(f"--device: no device is called {word!r}; known: {', '.join(DEVICES)}")
    return DEVICES[word]


def usable_memory(device: Device) -> int:
    """The bytes of a GPU's memory that are available to tensors."""
    return int(device.memory * (1.0 - RESERVED))
