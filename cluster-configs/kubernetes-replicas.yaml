# A read replica for the cluster of kubernetes.yaml, which explains the settings that both files have.
# docs/operating/read-replicas.md creates its Secret. For another replica, copy this file and replace "r1".
#
# Replicas have their own label, so that the disruption budget of the voters does not count them.

apiVersion: v1
kind: Service
metadata:
  name: rollcall-replicas
  labels: { app: rollcall-replica }
spec:
  clusterIP: None
  # The leader must reach a replica before it is ready.
  publishNotReadyAddresses: true
  selector: { app: rollcall-replica }
  ports:
    - { name: clients, port: 7400 }
    - { name: members, port: 7401 }
    - { name: http, port: 7402 }
---
# Lets voters and replicas reach each other's peer ports.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: rollcall-replica
  labels: { app: rollcall-replica }
spec:
  podSelector: &members
    matchExpressions:
      - { key: app, operator: In, values: [rollcall, rollcall-replica] }
  policyTypes: [Ingress]
  ingress:
    - ports:
        - { port: clients }
        - { port: http }
    - from:
        - podSelector: *members
      ports:
        - { port: members }
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: rollcall-replica
  labels: { app: rollcall-replica }
data:
  # Keep `auth` equal to that of the voters.
  member.yaml: |
    memberId: ${HOSTNAME}
    dataDirectory: /var/lib/rollcall/data
    initialMembers:
      - id: ${HOSTNAME}
        peer: ${HOSTNAME}.rollcall-replicas:7401
        client: ${HOSTNAME}.rollcall-replicas:7400
    join:
      - rollcall-a-0.rollcall-members:7400
      - rollcall-b-0.rollcall-members:7400
      - rollcall-c-0.rollcall-members:7400
    # The same as --read-replica.
    learner: true
    listen:
      client: 0.0.0.0:7400
      peer: 0.0.0.0:7401
      http: 0.0.0.0:7402
    tls:
      certificate: /run/secrets/rollcall/member.crt
      key: /run/secrets/rollcall/member.key
      memberCa: /run/secrets/rollcall/members-ca.crt
      clientCa: /run/secrets/rollcall/clients-ca.crt
      localPlaintext: false
    rejoin: true
    auth:
      administrators: [cert:operator]
      enforce: true
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: rollcall-r1
  labels: { app: rollcall-replica }
spec:
  serviceName: rollcall-replicas
  # Each replica needs its own key, and thus its own StatefulSet.
  replicas: 1
  selector:
    matchLabels: { app: rollcall-replica, member: r1 }
  template:
    metadata:
      labels: { app: rollcall-replica, member: r1 }
    spec:
      terminationGracePeriodSeconds: 30
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      # For example { topology.kubernetes.io/zone: eu-west-1a }.
      nodeSelector: {}
      containers:
        - name: member
          image: rollcall
          ports:
            - { name: clients, containerPort: 7400 }
            - { name: members, containerPort: 7401 }
            - { name: http, containerPort: 7402 }
          resources:
            requests: { cpu: 500m, memory: 512Mi }
            #+ limits: { memory: 1Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          startupProbe:
            httpGet: &lives { path: /livez, port: http, scheme: HTTPS }
            periodSeconds: 5
            failureThreshold: 120
          livenessProbe:
            httpGet: *lives
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: http, scheme: HTTPS }
            periodSeconds: 5
            timeoutSeconds: 5
          volumeMounts:
            - { name: data, mountPath: /var/lib/rollcall }
            - { name: configuration, mountPath: /etc/rollcall, readOnly: true }
            - { name: tls, mountPath: /run/secrets/rollcall, readOnly: true }
            - { name: kubernetes, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true }
      volumes:
        - { name: configuration, configMap: { name: rollcall-replica } }
        - name: kubernetes
          projected:
            sources:
              - serviceAccountToken: { path: token }
              - configMap: { name: kube-root-ca.crt, items: [{ key: ca.crt, path: ca.crt }] }
        - { name: tls, secret: { secretName: rollcall-r1 } }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 10Gi }
