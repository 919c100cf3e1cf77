apiVersion: v2
name: hansa
description: An OCI registry that runs as a cluster, on its own disks or on a bucket, and its cache nodes
type: application
version: 0.1.0
appVersion: 0.1.0
kubeVersion: ">=1.25.0-0"
keywords: [oci, registry, container-images]
