"""Videos made from (seed, index) alone, with exact optical flow, point tracks and occlusion.

Cut-outs of photographs move over a photograph by similarity transforms, so the path of every point
is known in closed form. Begin with ``SceneSettings`` and ``draw_scene`` in ``scene.py``.
``pictures.py`` supplies the photographs, and ``truth_of`` in ``ground_truth.py`` computes the
motion. ``shards.py`` writes the shards of ``pvvae data scenes``, and ``held_out.py`` makes
evaluation clips. The simpler videos of one moving shape are in ``pvvae.toy``.
"""

from pvvae.lab.scenes.ground_truth import Truth, truth_of
from pvvae.lab.scenes.pictures import Pictures, packaged_pictures, pictures_in
from pvvae.lab.scenes.scene import KINDS, Scene, SceneSettings, draw_scene

__all__ = [
    "KINDS",
    "Pictures",
    "Scene",
    "SceneSettings",
    "Truth",
    "draw_scene",
    "packaged_pictures",
    "pictures_in",
    "truth_of",
]
