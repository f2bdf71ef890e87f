"""Adapting the paper's stages to a user's videos and a chosen size, for pipelines and studies.

Begin with ``apply_recipe`` in ``recipe.py``, which turns variables such as ``videos=`` and
``size=`` into a ``Recipe``: each stage's overrides, and the commands that prepare the data.
``rules.py`` lists what the size and the variables set, layer by layer. ``keys.py`` defines
``Stage``, which collects those changes, and decides which stages a ``key.path=value`` reaches.
``variables.py`` reads and checks the variables. ``ends.py`` lets a pipeline start from a model, and
stop at a stage.

``sizes.py`` reads the files in ``configs/sizes``, and ``overfit.py`` handles ``size=overfit``.
``latent.py`` handles ``latent=``, ``optimizer.py`` handles ``optimizer=`` and ``recipe=fast``, and
``clip_keys.py`` gives all stages clips of one length, frame rate, resolution and camera motion.

``own_data.py`` inspects the user's videos, ``prepared.py`` compares them with clips that were
prepared earlier, and ``balls.py`` handles ``videos=toy:balls``. ``passes.py`` warns if a stage
would pass over its data often enough to memorise it.
"""

from launchers.recipe.keys import Stage, with_keys
from launchers.recipe.recipe import Recipe, apply_recipe, recipe_name
from launchers.recipe.variables import read_variables

__all__ = ["Recipe", "Stage", "apply_recipe", "read_variables", "recipe_name", "with_keys"]
