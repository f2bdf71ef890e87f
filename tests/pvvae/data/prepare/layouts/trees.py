"""Every layout that is known, as a small tree of exactly that form."""

import csv
import json
import shutil
import tarfile
from collections.abc import Callable, Iterable
from pathlib import Path

import numpy as np
import polars
from PIL import Image

Sides = tuple[dict[str, str | None], dict[str, str | None]]
"""Sources and their classes: trained on, and held out."""


class Tree:
    """Writes files of a data set."""

    def __init__(self, root: Path, make_video: Callable[..., Path]) -> None:
        self.root, self._make_video, self._number = root, make_video, 18

    def videos(self, *names: str) -> None:
        """Videos of different contents."""
        for name in names:
            self._number += 1
            self._make_video(self.root / name, frames=self._number)

    def images(self, *names: str) -> None:
        """Images of noise, each of its own."""
        for name in names:
            self._number += 1
            noise = np.random.default_rng(self._number).integers(0, 255, (40, 48, 3), np.uint8)
            (self.root / name).parent.mkdir(parents=True, exist_ok=True)
            Image.fromarray(noise).save(self.root / name)

    def table(self, name: str, header: str, *rows: Iterable[object]) -> None:
        """A CSV file."""
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        with (self.root / name).open("w", newline="") as file:
            csv.writer(file).writerows([header.split(","), *rows])

    def parquet(self, name: str, *rows: dict[str, object]) -> None:
        """A parquet file."""
        polars.DataFrame(rows).write_parquet(self.root / name)

    def text(self, name: str, *lines: str) -> None:
        """A text file."""
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        (self.root / name).write_text("".join(f"{line}\n" for line in lines))


def nested_folders(tree: Tree) -> Sides:
    tree.videos("2023/trip/a.mp4", "2023/trip/b.MOV", "2024/home/c.mp4")
    return {"2023/trip/a.mp4": "trip", "2023/trip/b.MOV": "trip"}, {"2024/home/c.mp4": "home"}


def videos_and_images(tree: Tree) -> Sides:
    tree.videos("cats/a.mp4", "dogs/b.mp4")
    tree.images("cats/c.jpg", "dogs/d.png", "dogs/e.png")
    cats, dogs = ("cats/a.mp4", "cats/c.jpg"), ("dogs/b.mp4", "dogs/d.png", "dogs/e.png")
    return dict.fromkeys(cats, "cats"), dict.fromkeys(dogs, "dogs")


def ucf101(tree: Tree) -> Sides:
    clips = [f"Archery/v_Archery_g{group:02d}_c01.avi" for group in (1, 8)]
    clips += [f"HandstandPushups/v_HandStandPushups_g{group:02d}_c01.avi" for group in (1, 8)]
    tree.videos(*(f"UCF-101/{clip}" for clip in clips))
    lists = "ucfTrainTestlist"
    tree.text(f"{lists}/classInd.txt", "3 Archery", "37 HandstandPushups")
    for split in (1, 2, 3):
        test, train = (clips[::2], clips[1::2]) if split == 1 else (clips[1::2], clips[::2])
        tree.text(f"{lists}/testlist{split:02d}.txt", *test)
        tree.text(f"{lists}/trainlist{split:02d}.txt", *(f"{clip} 3" for clip in train))
    train, test = (
        {f"UCF-101/{clip}": clip.partition("/")[0] for clip in clips[side::2]} for side in (1, 0)
    )
    return train, test


def kinetics(tree: Tree) -> Sides:
    header = "label,youtube_id,time_start,time_end,split,is_cc"
    tree.table("train.csv", header, ["testifying", "---QUuC4vJs", 84, 94, "train", 0])
    tree.table("validate.csv", header, ["eating spaghetti", "--07WQ2iBlw", 1, 11, "validate", 0])
    tree.videos("train/---QUuC4vJs_000084_000094.mp4", "val/--07WQ2iBlw_000001_000011.mp4")
    return (
        {"train/---QUuC4vJs_000084_000094.mp4": "testifying"},
        {"val/--07WQ2iBlw_000001_000011.mp4": "eating spaghetti"},
    )


def camera(address: str) -> list[str]:
    numbers = " ".join(["0.5"] * 18)
    return [address, *(f"{time} {numbers}" for time in (52553000, 52586000))]


def realestate10k_videos(tree: Tree) -> Sides:
    for side, name in (("train", "000c3ab189999a83"), ("test", "0000cc6d8b108390")):
        tree.text(f"{side}/{name}.txt", *camera(f"https://www.youtube.com/watch?v={name[:11]}"))
        tree.videos(f"{side}/{name}.mp4")
    return {"train/000c3ab189999a83.mp4": None}, {"test/0000cc6d8b108390.mp4": None}


def realestate10k_frames(tree: Tree) -> Sides:
    for side, name in (("train", "000c3ab189999a83"), ("test", "0000cc6d8b108390")):
        tree.text(f"cameras/{side}/{name}.txt", *camera("https://www.youtube.com/watch?v=x"))
        times = range(52553000, 52553000 + 17 * 33000, 33000)
        tree.images(*(f"frames/{side}/{name}/{time}.png" for time in times))
        tree.text(f"frames/{side}/video_loc.txt", name)  # SynSin's list of what could be had
    return {"frames/train/000c3ab189999a83": None}, {"frames/test/0000cc6d8b108390": None}


def imagenet(tree: Tree) -> Sides:
    data = "ILSVRC/Data/CLS-LOC"
    tree.images(f"{data}/train/n01440764/n01440764_18.JPEG", f"{data}/val/ILSVRC2012_val_1.JPEG")
    tree.table(
        "LOC_val_solution.csv",
        "ImageId,PredictionString",
        ["ILSVRC2012_val_1", "n01440764 85 1 499 272"],
    )
    return (
        {f"{data}/train/n01440764/n01440764_18.JPEG": "n01440764"},
        {f"{data}/val/ILSVRC2012_val_1.JPEG": "n01440764"},
    )


def shard(tree: Tree, number: int, made: str) -> None:
    """A tar of one file, with what video2dataset and img2dataset put into it and beside it."""
    key = f"{number:05d}0000"
    tree.text("made/json", json.dumps({"url": f"https://x/{number}", "status": "success"}))
    tree.text("made/txt", "a caption")
    with tarfile.open(tree.root / f"{number:05d}.tar", "w") as tar:
        for name in (made, "made/json", "made/txt"):
            tar.add(tree.root / name, f"{key}.{name.replace('/', '.').rpartition('.')[2]}")
    shutil.rmtree(tree.root / "made")
    tree.parquet(f"{number:05d}.parquet", {"key": key, "status": "success"})
    tree.text(f"{number:05d}_stats.json", "{}")


def video2dataset(tree: Tree) -> Sides:
    for number in range(2):
        tree.videos(f"made/{number}.mp4")
        shard(tree, number, f"made/{number}.mp4")
    return {"00000.tar/000000000.mp4": None}, {"00001.tar/000010000.mp4": None}


def img2dataset(tree: Tree) -> Sides:
    for number in range(2):
        tree.images(f"made/{number}.jpg")
        shard(tree, number, f"made/{number}.jpg")
    return {"00000.tar/000000000.jpg": None}, {"00001.tar/000010000.jpg": None}


def img2dataset_files(tree: Tree) -> Sides:
    tree.images("00000/000000000.jpg", "00000/000000001.jpg")
    tree.parquet("00000.parquet", {"key": "000000000"}, {"key": "000000001"})
    return {"00000/000000000.jpg": None}, {"00000/000000001.jpg": None}


def webvid(tree: Tree) -> Sides:
    tree.videos("videos/000001_000050/1066674784.mp4", "videos/000001_000050/1066674785.mp4")
    tree.table(
        "results_2M_train.csv",
        "videoid,contentUrl,duration,page_dir,name",
        [1066674784, "https://x/a.mp4", "PT00H00M10S", "000001_000050", "A day, at sea"],
        [1066674785, "https://x/b.mp4", "PT00H00M10S", "000001_000050", "A night"],
    )
    tree.root /= "results_2M_train.csv"
    return (
        {"videos/000001_000050/1066674784.mp4": None},
        {"videos/000001_000050/1066674785.mp4": None},
    )


def openvid(tree: Tree) -> Sides:
    tree.videos("video/celebv_1_0.mp4", "video/celebv_2_0.mp4")
    tree.table(
        "OpenVid-1M.csv",
        "video,caption,aesthetic score,motion score,camera motion,frame,fps,seconds",
        ["celebv_1_0.mp4", "A man", 5.1, 2.2, "static", 17, 25.0, 0.7],
        ["celebv_2_0.mp4", "A woman", 5.1, 2.2, "static", 18, 25.0, 0.7],
    )
    tree.root /= "OpenVid-1M.csv"
    return {"video/celebv_1_0.mp4": None}, {"video/celebv_2_0.mp4": None}


def panda70m(tree: Tree) -> Sides:
    for name in ("--0Dr0c2Wjg", "--0Dr0c2Wjh"):
        tree._number = 60 + len(tree.root.name) + (name[-1] == "h")
        tree.videos(f"{name}.mp4")
    times = "[['0:00:00.000', '0:00:00.800'], ['0:00:01.200', '0:00:02.000']]"
    tree.table(
        "panda70m_training_2m.csv",
        "videoID,url,timestamp,caption,matching_score",
        *(
            [name, f"https://x/{name}", times, "['a', 'b']", "[0.5, 0.4]"]
            for name in ("--0Dr0c2Wjg", "--0Dr0c2Wjh")
        ),
    )
    tree.root /= "panda70m_training_2m.csv"
    one, other = (
        {f"{name}.mp4 from {start:g} s": None for start in (0, 1.2)}
        for name in ("--0Dr0c2Wjg", "--0Dr0c2Wjh")
    )
    return one, other


def json_lines(tree: Tree) -> Sides:
    tree.videos("clips/a.mp4", "clips/b.mp4")
    rows = [{"path": "clips/a.mp4", "label": "x", "split": "train", "start": 0.04, "end": None}]
    rows += [{"path": "clips/b.mp4", "label": "x", "split": "val", "start": None, "end": None}]
    tree.text("mine.jsonl", *map(json.dumps, rows))
    tree.root /= "mine.jsonl"
    return {"clips/a.mp4 from 0.04 s": "x"}, {"clips/b.mp4": "x"}


def parquet(tree: Tree) -> Sides:
    tree.videos("clips/a.mp4", "clips/b.mp4")
    rows = [{"path": f"clips/{name}.mp4", "start": 0.04, "end": 0.76} for name in "ab"]
    tree.parquet("mine.parquet", *rows)
    tree.root /= "mine.parquet"
    return {"clips/a.mp4 from 0.04 s": None}, {"clips/b.mp4 from 0.04 s": None}


LAYOUTS = (
    *(nested_folders, videos_and_images, ucf101, kinetics, realestate10k_videos),
    *(realestate10k_frames, imagenet, video2dataset, img2dataset, img2dataset_files),
    *(webvid, openvid, panda70m, json_lines, parquet),
)
CHOSEN = (
    *(nested_folders, videos_and_images, video2dataset, img2dataset, img2dataset_files),
    *(webvid, openvid, panda70m, parquet),
)
"""Layouts without a split of their own: a tenth of the videos is held out, whichever it is."""
FRAMES = {imagenet: (1,), img2dataset: (1,), img2dataset_files: (1,), videos_and_images: (1, 17)}
"""Lengths of clips where there are not videos alone."""
