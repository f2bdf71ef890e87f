"""This package decodes videos and images into uint8 frames, crops them, and writes them back.

Begin at ``read_video`` and ``write_video`` in ``video.py``; ``images.py`` reads images.
``decoding.py`` opens files and detects damage, ``seeking.py`` starts at key frames, and
``timeline.py`` reads timestamps. ``conversion.py`` makes upright RGB, with ``corrections.py`` for
HDR, interlacing, alpha and ICC profiles. ``crops.py`` crops, ``planar.py`` crops faster in YUV, and
``pixels.py`` converts to tensors in [-1, 1]. ``scene_cuts.py`` finds cuts, and ``flaws.py`` black
bars and repeated frames. ``encoders.py`` and ``clip_files.py`` write files.
"""
