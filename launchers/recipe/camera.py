"""A size's synthetic camera motion, which the stages name by several keys."""

from typing import Any

from launchers.recipe.keys import Stage, keys_for

CAMERA_MOTION = "camera_motion"
CLIPS_OF = {
    "data.camera_motion": (),
    "data.held_out_camera_motion": ("data.held_out",),
    CAMERA_MOTION: ("clips",),
    "added_camera_motion": ("clips", "real"),
}
"""Each key that moves the camera, and the keys that name the evaluation clips which it moves."""


def camera_sets(stage: Stage, share: Any) -> dict[str, Any]:
    """The overrides that give this share of a stage's video clips a pan and a zoom.

    Evaluation clips that another stage of a study has made are left as they are.
    """
    if stage.output == "image_vae":
        return {}
    made = {key for key, value in stage.sets.items() if str(value).startswith("$")}
    keys = [key for key, clips in CLIPS_OF.items() if made.isdisjoint(clips)]
    return keys_for(stage, dict.fromkeys(keys, share), names=set())
