"""Step 0 of a VAE is the network that its first stage began with."""

import pytest
import torch

from pvvae import config as codec
from pvvae.vae import trainer
from pvvae.vae.step_zero import untrained_vae
from tests.stages.curves import in_words
from tests.stages.short import run_stage
from tests.support.tiny import CONFIGS


@pytest.mark.parametrize("network", ["cnn", "lapped_cnn"], ids=["random", "fitted"])
def test_step_0_is_the_start_of_the_first_stage(network, shards, tmp_path, group, monkeypatch):
    starts, engine = [], trainer.Engine

    def recording(vae, **settings):
        starts.append({name: value.clone() for name, value in vae.state_dict().items()})
        return engine(vae, **settings)

    monkeypatch.setattr(trainer, "Engine", recording)
    backbone = codec.read_yaml(CONFIGS / f"tiny/{network}/backbone.yaml")["backbone"]
    settings = {"backbone": backbone, "discriminator": None, "data.held_out": None, "steps": 1}
    words = in_words(settings | {"objective.weight_lpips": 0, "data.slots": 1, "seed": 5})
    run_stage("predictive", shards, tmp_path, *words, "init=null")
    run_stage("decoder_finetune", shards, tmp_path, *words, f"init={tmp_path / 'predictive'}")

    found = untrained_vae(tmp_path / "decoder_finetune").state_dict()
    torch.testing.assert_close(found, starts[0], rtol=0, atol=0)
    assert any(not torch.equal(found[name], starts[1][name]) for name in found)
