---
# The one job that the other workflows call. Hosted runners have Ubuntu, and the lab makes its images from the packages
# of Debian. So the job runs in a container of Debian, which needs the rights to create namespaces, mounts and cgroups.
name: make
on:
  workflow_call:
    inputs:
      arguments:
        description: The target of make and its variables, such as "longer NAME=mesh"
        type: string
        required: true
      artifact:
        description: The name under which the reports and the folder build are kept
        type: string
        required: true
permissions:
  contents: read
jobs:
  make:
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    container:
      image: buildpack-deps:trixie
      options: --privileged --cgroupns=host --init
      volumes:
        - /dev:/dev  # for the loop devices of disks that hang
        # Containers of the lab use overlayfs, which cannot write to the overlayfs of this container.
        - /tmp
        - /var/lib
    env:
      KUBEBLOCKS_LAB_CACHE: /var/lib/lab-cache
      # The checkout belongs to another user than root.
      GIT_CONFIG_COUNT: 1
      GIT_CONFIG_KEY_0: safe.directory
      GIT_CONFIG_VALUE_0: "*"
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0  # the table of stories names earlier commits
          persist-credentials: false
      - uses: actions/setup-python@v6  # reads .python-version
      - run: make ${{ inputs.arguments }}
      - if: always()
        uses: actions/upload-artifact@v6
        with:
          name: ${{ inputs.artifact }}
          path: |
            /var/lib/lab-cache/reports
            build
