# A cluster of three nodes, at http://leat.leat:1109 for the pods of the Kubernetes cluster. Before
# "kubectl apply" it needs a namespace, a token and the certificates that the nodes show each other;
# docs/operations/install.md has the commands. It needs Kubernetes 1.30 or later, and three machines.
apiVersion: v1
kind: Service
metadata:
  name: leat
  namespace: leat
  labels: {app.kubernetes.io/name: leat}
spec:
  selector: {app.kubernetes.io/name: leat}
  ports:
    - {name: http, port: 1109, targetPort: http}
    - {name: sql, port: 5433, targetPort: sql}
---
# The names of the single nodes. They have to resolve before a node is ready.
apiVersion: v1
kind: Service
metadata:
  name: nodes
  namespace: leat
  labels: {app.kubernetes.io/name: leat}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: leat}
  ports:
    - {name: raft, port: 7109, targetPort: raft}
---
# Three nodes serve without one of them, not without two.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: leat
  namespace: leat
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: leat}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: leat
  namespace: leat
  labels: {app.kubernetes.io/name: leat}
spec:
  replicas: 3
  serviceName: nodes
  podManagementPolicy: Parallel # the first start needs a majority
  selector:
    matchLabels: {app.kubernetes.io/name: leat}
  template:
    metadata:
      labels: {app.kubernetes.io/name: leat}
    spec:
      terminationGracePeriodSeconds: 30
      automountServiceAccountToken: false
      enableServiceLinks: false # they would replace LEAT_PORT of the image
      # Each on a machine of its own, so that the loss of one leaves a majority. While a machine is drained, its pod waits.
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app.kubernetes.io/name: leat}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: leat
          image: leat
          imagePullPolicy: IfNotPresent # without a tag, the default would ignore an image that was loaded locally
          ports:
            - {name: http, containerPort: 1109}
            - {name: sql, containerPort: 5433}
            - {name: raft, containerPort: 7109}
          env:
            - name: LEAT_NODE_ID
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            # The full names are in each pod's /etc/hosts, so that a node knows its address at once.
            - name: LEAT_NODES
              value: >-
                leat-0:leat-0.nodes.leat.svc.cluster.local:7109:1:1109,
                leat-1:leat-1.nodes.leat.svc.cluster.local:7109:1:1109,
                leat-2:leat-2.nodes.leat.svc.cluster.local:7109:1:1109
            - {name: LEAT_TOKENS_FILE, value: /tokens/tokens}
            # Clients reach any node, and are not to follow a redirect to another.
            - {name: LEAT_PROXY_WRITES, value: "true"}
            - {name: LEAT_SQL_PORT, value: "5433"}
            - {name: LEAT_RAFT_TLS, value: "true"}
            - {name: LEAT_RAFT_TLS_CA, value: /certificates/ca.crt}
            - {name: LEAT_RAFT_TLS_CERT, value: /certificates/node-$(LEAT_NODE_ID).crt}
            - {name: LEAT_RAFT_TLS_KEY, value: /certificates/node-$(LEAT_NODE_ID).key}
          lifecycle:
            preStop: # until the service sends no more clients here
              sleep: {seconds: 5}
          # A node answers once it has restored a backup or read a long log. If it were restarted before, it would begin
          # again, so the limit is two months.
          startupProbe:
            httpGet: {path: /health, port: http}
            periodSeconds: 5
            failureThreshold: 1000000
          livenessProbe:
            httpGet: {path: /health, port: http}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /ready, port: http}
            periodSeconds: 5
            timeoutSeconds: 3
          resources:
            requests: {cpu: 500m, memory: 1Gi}
            limits: {memory: 2Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
            # The nodes reload these files when a Secret changes. With subPath, Kubernetes would not update them.
            - {name: tokens, mountPath: /tokens, readOnly: true}
            - {name: certificates, mountPath: /certificates, readOnly: true}
      volumes:
        - name: tokens
          secret:
            secretName: leat-tokens
            defaultMode: 0440
        - name: certificates
          secret:
            secretName: leat-certificates
            defaultMode: 0440
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 20Gi}
