# The paper's Transformer, in which a group of frames attends only to itself and to earlier groups.
backbone: {name: vit, attention: block_causal}
