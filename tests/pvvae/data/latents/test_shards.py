import pytest
import torch
from safetensors.torch import load_file, save_file

from pvvae.data.latents import shards
from pvvae.data.latents.metadata import ChannelStatistics, open_shard
from pvvae.data.latents.shards import (
    LatentDataset,
    channel_statistics,
    shard_path,
    write_shard,
    write_statistics,
)
from pvvae.errors import ConfigError


def moments(count: int, seed: int = 0) -> tuple[torch.Tensor, torch.Tensor, torch.Tensor]:
    generator = torch.Generator().manual_seed(seed)
    scale = torch.tensor([1.0, 3.0, 0.2])[:, None, None, None]
    mean = scale * torch.randn(count, 3, 2, 4, 5, generator=generator) + 7 * scale
    logvar = torch.randn(count, 3, 2, 4, 5, generator=generator) - 2
    return mean.half(), logvar.half(), torch.arange(count) % 2


@pytest.fixture
def folder(tmp_path):
    mean, logvar, labels = moments(7)
    for number, part in enumerate((slice(0, 3), slice(3, 6), slice(6, 7))):
        path = shard_path(tmp_path, number)
        write_shard(path, mean=mean[part], logvar=logvar[part], labels=labels[part])
    write_statistics(tmp_path, channel_statistics(tmp_path), classes=("a", "b"), source="clips")
    return tmp_path


def test_what_was_written_is_read(folder):
    mean, logvar, labels = moments(7)
    latents = LatentDataset(folder)
    assert len(latents) == 7
    assert (latents.shape, latents.channels, latents.classes) == ((3, 2, 4, 5), 3, ("a", "b"))
    for i in range(7):
        assert torch.equal(latents[i][0], mean[i])
        assert torch.equal(latents[i][1], logvar[i])
        assert latents[i][2] == labels[i]
    with pytest.raises(IndexError):
        latents[7]


def test_many_shards_are_opened_when_they_are_read(tmp_path, monkeypatch):
    monkeypatch.setattr(shards, "KEPT_OPEN", 2)
    mean, logvar, labels = moments(7)
    for i in range(7):
        write_shard(
            shard_path(tmp_path, i), mean=mean[i:][:1], logvar=logvar[i:][:1], labels=labels[i:][:1]
        )
    write_statistics(tmp_path, channel_statistics(tmp_path), classes=("a", "b"))
    opened = []
    monkeypatch.setattr(shards, "open_shard", lambda path: opened.append(path) or open_shard(path))
    latents = LatentDataset(tmp_path)
    assert (len(latents), latents.shape, latents.learned, opened) == (7, (3, 2, 4, 5), (0, 1), [])
    for i in (3, 3, 6, 0, 3):
        assert torch.equal(latents[i][0], mean[i])
        assert latents[i][2] == labels[i]
    assert [int(path.stem) for path in opened] == [3, 6, 0, 3]


def test_shards_are_in_the_order_of_their_numbers_whatever_their_digits(tmp_path, monkeypatch):
    """Number 100,000 comes before 99,999 by name; here it is 10 and 9."""
    monkeypatch.setattr(shards, "shard_path", lambda f, n: f / f"{n}.safetensors")
    mean, logvar, labels = moments(12)
    for i in range(12):
        path = tmp_path / f"{i}.safetensors"
        write_shard(path, mean=mean[i:][:1], logvar=logvar[i:][:1], labels=labels[i:][:1])
    write_statistics(tmp_path, channel_statistics(tmp_path), classes=("a", "b"))
    latents = LatentDataset(tmp_path)
    assert all(torch.equal(latents[i][0], mean[i]) for i in range(12))
    (tmp_path / "7.safetensors").unlink()
    with pytest.raises(ConfigError, match=r"/7\.safetensors: missing"):
        channel_statistics(tmp_path)


def test_sums_that_a_shard_has_noted_are_those_of_its_latents(folder):
    noted = channel_statistics(folder)
    for i in range(3):
        save_file(load_file(shard_path(folder, i)), shard_path(folder, i))  # as older ones are
    found = channel_statistics(folder)
    assert torch.equal(found.sum_mean, noted.sum_mean)
    assert torch.equal(found.sum_square, noted.sum_square)


def test_statistics_are_those_of_sampled_latents(folder):
    mean, logvar, _ = moments(7)
    mean, variance = mean.double(), logvar.double().exp()
    over = (0, 2, 3, 4)
    found = channel_statistics(folder)
    torch.testing.assert_close(found.mean, mean.mean(over), rtol=1e-12, atol=0)
    expected = (mean.var(over, unbiased=False) + variance.mean(over)).sqrt()
    torch.testing.assert_close(found.deviation, expected, rtol=1e-12, atol=0)
    assert found.clips == 7


def test_statistics_agree_with_actual_samples():
    mean, logvar, _ = moments(500)
    noise = torch.randn(mean.shape, generator=torch.Generator().manual_seed(1))
    samples = mean.double() + (0.5 * logvar.double()).exp() * noise
    found = ChannelStatistics.of(mean, logvar)
    torch.testing.assert_close(found.mean, samples.mean((0, 2, 3, 4)), rtol=0.01, atol=0)
    torch.testing.assert_close(found.deviation, samples.std((0, 2, 3, 4)), rtol=0.01, atol=0)


def test_statistics_of_parts_add_up_to_those_of_the_whole():
    mean, logvar, _ = moments(6)
    whole = ChannelStatistics.of(mean, logvar)
    parts = ChannelStatistics.of(mean[:2], logvar[:2]) + ChannelStatistics.of(mean[2:], logvar[2:])
    assert (parts.clips, parts.cells) == (whole.clips, whole.cells)
    torch.testing.assert_close(parts.deviation, whole.deviation, rtol=1e-12, atol=0)


def test_normalising_is_undone_exactly_enough(folder):
    latents = LatentDataset(folder)
    z = torch.stack([latents[i][0].float() for i in range(7)])
    x = latents.normalize(z)
    assert x.mean((0, 2, 3, 4)).abs().max() < 1e-4
    assert (x.std((0, 2, 3, 4)) <= 1).all()  # the rest of the variance is the posterior's
    torch.testing.assert_close(latents.denormalize(x), z)


def test_of_a_folder_with_damaged_shards_the_others_are_read(folder):
    mean, _, _ = moments(7)
    shard_path(folder, 0).write_bytes(shard_path(folder, 0).read_bytes()[:-1])
    shard_path(folder, 2).unlink()
    latents = LatentDataset(folder)
    assert (len(latents), latents.shards, latents.missing()) == (7, 3, 1)
    assert all(torch.equal(latents[i][0], mean[i]) for i in (3, 4, 5))
    for i, number, fault in ((0, 0, "damaged"), (6, 2, "is missing")):
        assert latents.path_of(i) == shard_path(folder, number)
        with pytest.raises(ConfigError, match=rf"0000{number}\.safetensors: {fault}"):
            latents[i]
    shard_path(folder, 0).write_bytes(shard_path(folder, 1).read_bytes())
    with pytest.raises(ConfigError, match=r"00000\.safetensors: its latents do not match index"):
        latents[0]


def test_an_unfinished_folder_or_a_damaged_one_without_an_index_is_refused(folder, tmp_path):
    with pytest.raises(ConfigError, match="run stage extract_latents"):
        LatentDataset(tmp_path / "nothing")
    (folder / "index.safetensors").unlink()  # as earlier versions wrote it
    assert len(LatentDataset(folder)) == 7
    data = shard_path(folder, 2).read_bytes()
    shard_path(folder, 2).unlink()
    with pytest.raises(ConfigError, match=r"has 6 latents, stats.json counts 7"):
        LatentDataset(folder)
    shard_path(folder, 2).write_bytes(data[:50])
    with pytest.raises(ConfigError, match="safetensors: damaged"):
        LatentDataset(folder)
    shard_path(folder, 1).unlink()
    with pytest.raises(ConfigError, match=r"00001.safetensors: missing"):
        channel_statistics(folder)


def test_values_that_half_precision_cannot_hold_are_refused(tmp_path):
    mean, logvar, labels = moments(2)
    path = shard_path(tmp_path, 0)
    with pytest.raises(ConfigError, match="mean has values that are NaN"):
        write_shard(path, mean=mean.float() * 1e5, logvar=logvar, labels=labels)
    assert not path.exists()
    write_shard(path, mean=mean.float() * 1e5, logvar=logvar, labels=labels, dtype=torch.float32)


def test_a_class_without_latents_is_known_and_not_learned(folder):
    assert LatentDataset(folder).learned == (0, 1)
    write_statistics(folder, channel_statistics(folder), classes=("a", "b", "c"))
    assert LatentDataset(folder).learned == (0, 1)
    write_statistics(folder, channel_statistics(folder), classes=("a",))
    with pytest.raises(ConfigError, match=r"labels from 0 to 1, stats\.json names 1 classes"):
        LatentDataset(folder)
