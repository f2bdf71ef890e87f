"""InfiniBand ports and locked memory, on a made-up /sys."""

import resource

import pytest
import torch

from launchers.doctor import cluster
from launchers.doctor.findings import Wanted
from pvvae import allocation


@pytest.mark.parametrize(
    ("state", "limit", "nodes", "right"),
    [
        ("4: ACTIVE", resource.RLIM_INFINITY, 2, [True, True]),
        ("4: ACTIVE", 65_536, 2, [True, False]),
        ("4: ACTIVE", 65_536, 1, [True, None]),
        ("1: DOWN", 65_536, 2, [False]),
        (None, 65_536, 2, [None]),
    ],
)
def test_several_nodes_need_a_port_and_memory(state, limit, nodes, right, tmp_path, monkeypatch):
    if state:
        (tmp_path / "mlx5_0/ports/1").mkdir(parents=True)
        (tmp_path / "mlx5_0/ports/1/state").write_text(state)
    monkeypatch.setattr(cluster, "ADAPTERS", tmp_path)
    monkeypatch.setattr(allocation, "verbs_fault", lambda: None)
    monkeypatch.setattr(torch.cuda, "is_available", lambda: True)
    monkeypatch.setattr(resource, "getrlimit", lambda kind: (limit, limit))
    assert [found.right for found in cluster.infiniband(Wanted(nodes=nodes))] == right
