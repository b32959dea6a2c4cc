apiVersion: v2
name: chubby
description: An encrypted cell of chubby, the distributed lock service
type: application
version: 0.9.0
appVersion: "0.9.0"
# For ValidatingAdmissionPolicy.
kubeVersion: ">=1.30.0-0"
