"""Folders that are links."""

from pvvae.data.prepare.layouts.find import find_any


def tree(root, files, links):
    for name in files:
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).touch()
    for name, target in links.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).symlink_to(target)
    return root / "in"


def test_a_linked_folder_is_a_class_of_the_links_name(tmp_path):
    links = {"in/cat": "../store/a", "in/dog": "../store/b", "store/b/young": "../c"}
    found = find_any(tree(tmp_path, ["store/a/0.mp4", "store/b/0.mp4", "store/c/0.mp4"], links))
    assert [(source.name, source.label) for source in found.sources] == [
        *(("cat/0.mp4", "cat"), ("dog/0.mp4", "dog"), ("dog/young/0.mp4", "young"))
    ]
    assert found.notes == ()


def test_loops_and_second_names_add_nothing_and_are_counted(tmp_path):
    links = {
        "in/alias": "real",
        "in/real/back": "..",
        "in/up": "..",
        "in/one": "../store/a",
        "in/two": "../store/a",
        "store/a/above": "..",
        "in/gone": "../purged",
        "in/itself": "itself",
    }
    files = ["in/real/0.mp4", "store/a/0.mp4", "store/other/0.mp4"]
    found = find_any(tree(tmp_path, files, links))
    assert [source.name for source in found.sources] == ["one/0.mp4", "real/0.mp4"]
    assert found.notes == ("passed over 7: 5 links that loop or repeat a folder, 2 broken links",)


def test_splits_and_tables_are_found_through_links(tmp_path):
    files = ["store/a/0.mp4", "store/b/1.mp4"]
    folder = tree(tmp_path, files, {"in/train": "../store/a", "in/val": "../store/b"})
    assert find_any(folder).held_out == {"val/1.mp4"}
    (folder / "list.txt").write_text("0\n1\n")
    assert [s.name for s in find_any(folder / "list.txt").sources] == ["train/0.mp4", "val/1.mp4"]
