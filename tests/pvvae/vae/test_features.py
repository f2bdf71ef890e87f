"""Frames reach a pretrained feature model as its publisher's processor would resize them."""

import numpy as np
import pytest
import torch
from PIL import Image

from arch.interop.features import resized


@pytest.mark.parametrize("size", [(28, 42), (14, 140), (126, 126)])
def test_resizing_is_pillows_antialiased_bilinear(size):
    image = torch.rand(90, 120, generator=torch.Generator().manual_seed(0))
    expected = Image.fromarray(image.numpy()).resize(size[::-1], Image.Resampling.BILINEAR)
    found = resized(image[None, None], size)[0, 0]
    torch.testing.assert_close(found, torch.from_numpy(np.array(expected)), rtol=0, atol=1e-4)
