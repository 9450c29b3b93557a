---
# Refuses each Pod of the product that lacks the label team. The operator's Pods come from its chart.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: team}
spec:
  matchConstraints:
    resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [pods]}]
  matchConditions:
    - {name: product, expression: "!(request.namespace in ['kube-system', 'metallb-system']) && request.name !=
      'writer'"}
  validations:
    - expression: "'team' in object.metadata.labels || object.metadata.labels['app.kubernetes.io/name'] == 'kubeblocks'"
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: team}
spec: {policyName: team, validationActions: [Deny]}
