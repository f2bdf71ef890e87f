"""A fingerprint follows the content, and reads a bounded part of it."""

import os
import shutil

import numpy as np

from pvvae.run import fingerprints
from pvvae.run.fingerprints import fingerprint


def test_a_large_file_is_sampled_throughout(tmp_path, monkeypatch):
    monkeypatch.setattr(fingerprints, "SAMPLED", 2**17)
    read, pread = [], os.pread
    monkeypatch.setattr(os, "pread", lambda *args: read.append(args[1]) or pread(*args))
    path, content = tmp_path / "vae.safetensors", np.zeros(2**22, np.uint8)
    content.tofile(path)
    before = fingerprint(str(path))
    assert sum(read) <= 2**17
    assert fingerprint(str(shutil.copy(path, tmp_path / "copy.safetensors"))) == before
    content[2**21 + 5000 : 2**21 + 2**18] = 1  # as training a part of the network does
    content.tofile(path)
    assert fingerprint(str(path)) != before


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
