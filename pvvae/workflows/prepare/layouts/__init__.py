"""Data-set layouts: UCF101, Kinetics, RealEstate10K, ImageNet, tables, tars."""
