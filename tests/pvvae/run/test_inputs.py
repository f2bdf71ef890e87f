"""Every key of a stage that holds text is known to name an input, or known not to."""

from typing import get_args, get_type_hints

from pvvae.run.data_seen import DATA
from pvvae.run.inputs import KEYS
from stages import program

NOT_INPUTS = {"prompts", "negative_prompt"}
NOT_INPUTS |= {"run", "plugins", "accept_data", "real_features", "classes"}
NOT_INPUTS |= {"branch"}  # checked as a resumed run is, and not needed once the branch has started
NOT_INPUTS |= {"files", "columns"}  # how to read the table that is the input


def holds_text(hint):
    return hint is str or any(map(holds_text, get_args(hint)))


def test_a_new_key_that_names_files_must_be_declared_an_input():
    hints = [get_type_hints(program.config_class(name)) for name in program.names()]
    texts = {key for stage in hints for key, hint in stage.items() if holds_text(hint)}
    assert texts - {*KEYS, *DATA} == NOT_INPUTS, "add it to pvvae.run.inputs.KEYS, or to NOT_INPUTS"
