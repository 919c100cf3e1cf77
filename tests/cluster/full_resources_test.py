"""Every full resource has a way out that works while it is full.

Each class is a row of the table. It fills one resource on real nodes and then does only what the messages say.
lib/full_resources.py checks that the health is true meanwhile, that pulls never stop, and that pushes work again within
five minutes plus the configured grace periods.
"""
import cluster_testing as ct
import full_resources as fr
import hansa_testing as ht
import namespace_testing as nt

# --- disks ---


# --- quotas ---


# --- the history ---


# --- etcd ---
