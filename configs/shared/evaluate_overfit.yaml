# Last stage of size=overfit, which names the runs that it judges.
stage: evaluate_overfit
