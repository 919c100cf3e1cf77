"""Gives each test module an empty Kubernetes cluster."""

import os

import pytest

import hansa_testing
import kubernetes_cluster


@pytest.fixture(scope='module')
def cluster(tmp_path_factory):
    if reason := kubernetes_cluster.unsupported_reason():
        hansa_testing.missing_tool(reason)
    if directory := os.environ.get('HANSA_KUBERNETES'):
        with (running := kubernetes_cluster.Cluster(directory)).network():
            yield running
        return
    before = kubernetes_cluster.host_state()
    with kubernetes_cluster.Cluster(tmp_path_factory.mktemp('kubernetes')).running() as running, running.network():
        yield running
    assert kubernetes_cluster.host_state() == before
