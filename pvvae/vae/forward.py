"""The former home of these classes, kept for programs that import them from here."""

from pvvae.vae.objective import SlotInputs, SlotOutput
from pvvae.vae.trainer import Forward, Look, StepSums

__all__ = ["Forward", "Look", "SlotInputs", "SlotOutput", "StepSums"]
