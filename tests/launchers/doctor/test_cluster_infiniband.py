"""InfiniBand ports and locked memory, on a made-up /sys."""

import resource

import pytest
import torch

from launchers.doctor import cluster
from launchers.doctor.examine import data
from launchers.doctor.findings import Wanted
from launchers.slurm.nodes import wrong_nodes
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


@pytest.mark.parametrize(
    ("second", "excluded"),
    [((8, 8), []), ((0, 8), ["n2"]), ((7, 8), ["n2"]), ((4, 4), [])],
    ids=["the same", "only Ethernet is up", "one port is down", "another kind of node"],
)
def test_a_node_with_ports_that_are_down_is_excluded(second, excluded, tmp_path, monkeypatch):
    monkeypatch.setattr(allocation, "verbs_fault", lambda: None)
    monkeypatch.setattr(torch.cuda, "is_available", lambda: True)
    monkeypatch.setattr(resource, "getrlimit", lambda kind: (resource.RLIM_INFINITY,) * 2)
    found = {}
    for node, (active, total) in {"n1": (8, 8), "n2": second}.items():
        ports = [("InfiniBand", i < active) for i in range(total)] + [("Ethernet", True)]
        for i, (layer, is_up) in enumerate(ports):
            (port := tmp_path / node / f"mlx5_{i}/ports/1").mkdir(parents=True)
            (port / "state").write_text("4: ACTIVE\n" if is_up else "1: DOWN\n")
            (port / "link_layer").write_text(f"{layer}\n")
        monkeypatch.setattr(cluster, "ADAPTERS", tmp_path / node)
        found[node] = data(cluster.infiniband(Wanted(nodes=2)))
    assert list(wrong_nodes(found)) == excluded
