"""The paper's stages on a user's videos and at a chosen size, for pipelines and studies."""

from launchers.recipe.keys import Stage, with_keys
from launchers.recipe.recipe import VARIABLES, Recipe, apply_recipe, is_variable, recipe_name

__all__ = [
    "VARIABLES",
    "Recipe",
    "Stage",
    "apply_recipe",
    "is_variable",
    "recipe_name",
    "with_keys",
]
