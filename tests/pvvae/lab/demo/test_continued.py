"""The bundled Latte continues the clips that it is given."""

import numpy as np

from pvvae.lab.demo.clips import real_clips
from pvvae.lab.demo.networks import cast_of, continued
from pvvae.pretrained.box import located, open_box


def test_each_continuation_keeps_its_first_frames_and_its_own_scene():
    (sampler,) = cast_of(open_box(located("box:lapped_cnn").parent)).samplers
    assert sampler.continues
    clips = [clip.frames for clip in real_clips(10)[::9]]
    for made, own, other in zip(continued(sampler, clips), clips, clips[::-1], strict=True):
        assert np.array_equal(made[:5], own[:5])
        near, far = (np.square(made[5:] - clip[4].astype(float)).mean() for clip in (own, other))
        assert 0 < 3 * near < far
