# Private to this collection. Keep in sync with STORE_OPTIONS in plugins/module_utils/_backup/backups.py.
"""Document the options that say where backups are kept."""

from __future__ import annotations


class ModuleDocFragment:
    """Hold the documentation of the options ``folder`` and ``s3``, which say where backups are kept."""

    DOCUMENTATION = r"""
options:
  folder:
    description:
      - Folder for the backups, on the host where the task runs. It is created if it does not exist. Only its owner can
        read it.
      - With O(s3), snapshots are only there until they are uploaded.
    type: path
    required: true
  s3:
    description:
      - Keep the backups in a bucket of an S3 store. This needs the Python package C(boto3).
      - Credentials are not options. boto3 finds them in E(AWS_ACCESS_KEY_ID) and E(AWS_SECRET_ACCESS_KEY), in the files
        of the AWS CLI, or in the role of the machine.
    type: dict
    suboptions:
      bucket:
        description: Name of the bucket. It must exist.
        type: str
        required: true
      prefix:
        description: Beginning of the names of all objects, such as V(backups/).
        type: str
        default: ""
      endpoint_url:
        description: Address of the store, if it is not that of AWS.
        type: str
      region:
        description: Region of the bucket.
        type: str
      profile:
        description: Profile in the files of the AWS CLI.
        type: str
      secret:
        description: Only for PostgreSQL. See M(kubeblocks.multicluster.postgresql_cluster).
        type: str
      ca_cert:
        description: PEM file with the CA of the store, if the system does not have it.
        type: path
      addressing_style:
        description:
          - Where the name of the bucket is in the address of the store. Some stores only accept V(virtual), for example
            Alibaba Cloud OSS.
          - The default is V(path) with O(s3.endpoint_url), and V(virtual) for AWS.
        type: str
        choices: [path, virtual]
"""
