"""Data sets of two empty videos and some tables."""

import json

VIDEOS = {"videos/100.mp4": "", "videos/101.mp4": ""}


def write(root, files):
    for name, content in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(content if isinstance(content, str) else json.dumps(content))
    return root


def said(found):
    return [(s.label, s.captions, s.name in found.held_out) for s in found.sources]
