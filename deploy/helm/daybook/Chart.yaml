apiVersion: v2
name: daybook
description: A message broker on its own replicated ledger store. Brokers and bookies scale apart, with plain kubectl scale.
type: application
version: 0.8.0
appVersion: 0.8.0
kubeVersion: ">=1.27.0-0"
keywords: [messaging, queue, streaming]
