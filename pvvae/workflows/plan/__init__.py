"""Estimates of a stage's FLOPs, memory, time and disk, before anything is allocated."""

ENCODING = "encoding"
"""Phase in which a frozen encoder makes latents of clips, in fp32."""
FRACTION = 0.3
"""Share of peak FLOP/s. Ours, not measured: large Transformers train at 40 to 50% (PaLM, appendix
B: 46%), 3D convolutions with few channels and LPIPS in fp32 below that."""
