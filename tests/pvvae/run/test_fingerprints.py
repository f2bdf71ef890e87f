"""A fingerprint follows the content, and reads a bounded part of all but weights."""

import hashlib
import os
import shutil

import numpy as np
import pytest

from pvvae.files import write_json
from pvvae.run import fingerprints
from pvvae.run.fingerprints import INPUTS, fingerprint
from pvvae.run.inputs import changed_inputs, keep_inputs


def test_a_large_file_is_sampled_throughout(tmp_path, monkeypatch):
    monkeypatch.setattr(fingerprints, "SAMPLED", 2**17)
    read, pread = [], os.pread
    monkeypatch.setattr(os, "pread", lambda *args: read.append(args[1]) or pread(*args))
    path, content = tmp_path / "clip.npy", np.zeros(2**22, np.uint8)
    content.tofile(path)
    before = fingerprint(str(path))
    assert sum(read) <= 2**17
    assert fingerprint(str(shutil.copy(path, tmp_path / "copy.npy"))) == before
    content[2**21 + 5000 : 2**21 + 2**18] = 1
    content.tofile(path)
    assert fingerprint(str(path)) != before


def test_every_byte_of_weights_counts_and_is_read_once(tmp_path, monkeypatch):
    monkeypatch.setenv("PVVAE_CACHE", str(tmp_path / "cache"))
    monkeypatch.setattr(fingerprints, "SAMPLED", 2**15)
    monkeypatch.setattr(fingerprints, "SETTLED", -1.0, raising=False)
    (path := tmp_path / "vae.safetensors").write_bytes(bytes(2**20))
    before = fingerprint(str(path))
    with monkeypatch.context() as patch:
        patch.setattr(fingerprints, "file_digest", None, raising=False)
        assert fingerprint(str(path)) == before
    path.write_bytes(bytes(5000) + b"x" + bytes(2**20 - 5001))
    os.utime(path, (1, 1))
    assert fingerprint(str(path)) not in (None, before)


def test_a_sample_of_weights_that_release_0_9_recorded_still_stands_for_them(tmp_path, monkeypatch):
    monkeypatch.setattr(fingerprints, "SAMPLED", 2**15)
    (path := tmp_path / "vae.safetensors").write_bytes(bytes(2**20))
    digest = hashlib.sha256(f".\0{2**20}\0".encode() + bytes(2**15)).hexdigest()
    write_json(tmp_path / INPUTS, {"inputs": {"vae": {"digest": digest, "step": None}}})
    assert changed_inputs(tmp_path, {"vae": str(path)}) == []
    path.write_bytes(b"x" * 2**20)
    assert len(changed_inputs(tmp_path, {"vae": str(path)})) == 1


def test_foreign_shards_change_with_their_tars_but_not_with_our_index(tmp_path):
    (tmp_path / "0.tar").write_bytes(b"a")
    before = fingerprint(str(tmp_path))
    (tmp_path / "index.pvvae.json").write_text("{}")
    (tmp_path / "README.md").write_text("notes")
    assert fingerprint(str(tmp_path)) == before
    (tmp_path / "1.tar").write_bytes(b"b")
    assert fingerprint(str(tmp_path)) != before


def test_bundled_models_have_their_own_and_what_is_missing_has_none(tmp_path):
    found = {fingerprint(f"box:{name}") for name in ("lapped_cnn", "lapped_cnn_twin", "vit")}
    assert len(found - {None}) == 3
    assert fingerprint("box:absent") is fingerprint(str(tmp_path / "absent")) is None


@pytest.mark.parametrize("count", [4, 8, 9])
def test_among_many_files_one_changes_the_digest_by_its_end(tmp_path, monkeypatch, count):
    monkeypatch.setattr(fingerprints, "SAMPLED", 8 * fingerprints.BLOCK)
    for i in range(count):
        (tmp_path / f"{i}.npy").write_bytes(bytes(50_000))
    before = fingerprint(str(tmp_path))
    (tmp_path / "2.npy").write_bytes(bytes(49_000) + b"x" * 1_000)
    assert fingerprint(str(tmp_path)) != before


def test_a_digest_of_release_0_3_still_stands_for_its_files(tmp_path):
    (clips := tmp_path / "clips").mkdir()
    for i in range(2049):
        (clips / f"{i:04d}.npy").write_bytes(b"a")
    listing = "".join(f"{i:04d}.npy\0{1}\0" for i in range(2049))  # it read no byte of so many
    stored = {"digest": hashlib.sha256(listing.encode()).hexdigest(), "step": None}
    write_json(tmp_path / INPUTS, {"inputs": {"clips": stored}})
    assert changed_inputs(tmp_path, {"clips": str(clips)}) == []
    (clips / "0000.npy").write_bytes(b"ab")
    assert len(changed_inputs(tmp_path, {"clips": str(clips)})) == 1


def test_files_behind_a_link_count_and_a_loop_ends(tmp_path):
    for name in ("clips", "store"):
        (tmp_path / name).mkdir()
        (tmp_path / name / "a.mp4").write_bytes(b"a")
    (tmp_path / "clips/more").symlink_to(tmp_path / "store")
    (tmp_path / "store/back").symlink_to(tmp_path / "clips")
    before = fingerprint(str(tmp_path / "clips"))
    (tmp_path / "store/a.mp4").write_bytes(b"b")
    assert fingerprint(str(tmp_path / "clips")) not in (None, before)


@pytest.mark.parametrize("key", ["control", "c3d", "judges"])
def test_other_weights_of_an_evaluation_are_noticed(tmp_path, key):
    weights = tmp_path / "weights.safetensors"
    plain = {key: [str(weights)] if key == "judges" else str(weights)}
    weights.write_bytes(b"a")
    keep_inputs(tmp_path, plain)
    weights.write_bytes(b"b")
    (change,) = changed_inputs(tmp_path, plain)
    assert str(change) == f"the weights of {weights} have changed"
