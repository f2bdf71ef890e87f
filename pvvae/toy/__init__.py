"""Synthetic videos of one moving shape, whose motion can be scored without a learned network.

``shapes`` draws them, and ``tracking`` follows the shape through a clip and scores it. Begin at
``shapes.Ball`` and ``tracking.track_ball``, which are behind ``videos=toy:balls``. The module
``pvvae.data.prepare.toy_shards`` stores the clips as a data set.
"""
