"""A training config with smaller widths, depths, clips and steps, and nothing else changed."""

import copy

STEPS = 3
SIDE, FRAMES, LATENT_CHANNELS = 32, 5, 16
LARGEST = {
    **dict.fromkeys(("width", "hidden", "memory"), 32),
    **dict.fromkeys(("encoder_width", "decoder_width", "head_dim", "shortcut_channels"), 8),
    **dict.fromkeys(("heads", "depth", "layers", "num_classes", "mlp_ratio", "memory_terms"), 2),
    **dict.fromkeys(("blocks", "encoder_blocks", "decoder_blocks", "predictor_blocks"), 1),
    **dict.fromkeys(("encoder_attentions", "decoder_attentions", "expansion"), 1),
    **dict.fromkeys(("encoder_channels", "decoder_channels"), (8, 8, 16, 32, 32)),
    "channels": (8, 32, 64),
}
"""The largest value of each key of a network that is a width or a depth."""
CLIPS = {"frames": FRAMES, "height": SIDE, "width": SIDE, "batch": 1, "clips": 1}
FOR_PLUGINS = {"frames": 9, "height": 48, "width": 48}
"""Infilling needs three groups, and a local window must be smaller than the frame."""
MOST_PARAMETERS = 3_000_000
"""A shrunk network that is larger has a width or a depth that ``LARGEST`` does not know."""


def shrunk(plain):
    """A copy of a resolved config that takes ``STEPS`` short steps, with a GAN from the second."""
    config = copy.deepcopy(plain)
    for key in ("backbone", "denoiser", "discriminator"):
        if config.get(key):
            limits = LARGEST | ({"latent_channels": LATENT_CHANNELS} if key == "backbone" else {})
            config[key] = _within(config[key], limits)
    config["steps"] = STEPS
    config["loop"] |= {"log_every": 1, "evaluate_every": STEPS, "checkpoint_every": STEPS - 1}
    if "denoiser" in config:
        return config | {"batch": 4, "slots": min(config["slots"], 2), "validation_clips": 2}
    data, objective = config["data"], config["objective"]
    clips = CLIPS | (
        FOR_PLUGINS if objective.get("masking") or objective.get("regularizers") else {}
    )
    buckets = [_within(bucket, clips) for bucket in data["buckets"]]
    data["buckets"] = list({bucket["frames"]: bucket for bucket in buckets}.values())
    data["slots"] = 1
    config["held_out"] = _within(config["held_out"], CLIPS)
    for key in ("gan_start", "discriminator_warmup"):
        objective[key] = min(objective[key], 1)
    return config


def _within(plain, limits):
    """Nested plain data in which no key exceeds its limit."""
    return {
        key: _within(value, limits) if isinstance(value, dict) else _at_most(value, limits.get(key))
        for key, value in plain.items()
    }


def _at_most(value, limit):
    if value is None or limit is None:
        return value
    if isinstance(value, list | tuple):
        limits = limit if isinstance(limit, tuple) else [limit] * len(value)
        return [min(pair) for pair in zip(value, limits, strict=True)]
    return min(value, limit[0] if isinstance(limit, tuple) else limit)
