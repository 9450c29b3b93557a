---
DOCUMENTATION:
  name: circle
  short_description: Place names on a circle
  version_added: 0.1.0
  description:
    - Spreads them evenly over a circle with the radius 1, clockwise from the top. The page of the status draws its map with it.
  options:
    _input:
      description: The names.
      type: list
      elements: str
      required: true

EXAMPLES: |
  places: "{{ groups.data_plane | kubeblocks.multicluster.circle }}"

RETURN:
  _value:
    description: For each name, C(x) to the right and C(y) downwards.
    type: dict
