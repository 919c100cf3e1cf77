"""The operation of a cluster that needs a bucket."""
import bucket_testing as bt
import hansa_testing as ht
from command_rows import Row


def configure(config, _site):
    ht.merge(config, bt.Store().config())


ROWS = [Row('cluster checkpoint', shows='wrote the checkpoint', varies=[r'(?<=the checkpoint )[^"\s]+'])]
