# The guest has one processor.
control: {resources: {requests: {cpu: 100m, memory: 64Mi}}}
node: {resources: {requests: {cpu: 100m, memory: 64Mi}}}
