"""The tube denoiser: one token for each latent cell, with all groups as its channels."""

from arch.tube import network as network
