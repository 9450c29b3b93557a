"""Search with random faults for lost commits and for writes that stop for good, as ``make random-faults`` does."""
