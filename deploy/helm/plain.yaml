# The values of deploy/kubernetes. With them its files can be applied over those of version 0.3.0:
# the authority, the volumes, and who may connect stay the same.
certManager: {namespace: ""}
backups:
  storage: {size: ""}
networkPolicy:
  clientsFrom: [{namespaceSelector: {}}]
  metricsFrom: [{namespaceSelector: {}}]
