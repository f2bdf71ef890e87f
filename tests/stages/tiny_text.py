"""A text encoder of a few words with random weights, so that tests download nothing."""

from pathlib import Path

import torch

from arch.interface import import_torchvision

WORDS = ["<pad>", "</s>", "<unk>", "a", "video", "red", "green", "wall", "<", "/", "s", ">"]


def write_encoder(folder: Path, *, shard_size: str = "1GB") -> None:
    """A whole T5, as the hub has them, with its tokenizer."""
    import_torchvision()
    from tokenizers import Tokenizer, models, pre_tokenizers, processors
    from transformers import PreTrainedTokenizerFast, T5Config, T5Model

    words = Tokenizer(models.WordLevel({w: i for i, w in enumerate(WORDS)}, unk_token="<unk>"))
    words.pre_tokenizer = pre_tokenizers.BertPreTokenizer()
    words.post_processor = processors.TemplateProcessing("$A </s>", special_tokens=[("</s>", 1)])
    special = {"pad_token": "<pad>", "eos_token": "</s>", "unk_token": "<unk>"}
    PreTrainedTokenizerFast(tokenizer_object=words, **special).save_pretrained(folder)
    sizes = {"d_model": 16, "d_kv": 8, "d_ff": 16, "num_layers": 1, "num_heads": 2}
    with torch.random.fork_rng():
        torch.manual_seed(0)
        T5Model(T5Config(vocab_size=len(WORDS), **sizes)).save_pretrained(
            folder, max_shard_size=shard_size
        )
