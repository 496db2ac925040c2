# Three members with TLS: kubectl apply -f cluster-configs/kubernetes.yaml
#
# docs/operating/kubernetes.md says what to do before: an image, certificates and their Secrets.
# It also turns on the lines that begin with "#+", which would change a cluster that runs already.

# What the members and the operator call. It knows a member before it is ready: members need each other to become so.
apiVersion: v1
kind: Service
metadata:
  name: rollcall-members
  labels: { app: rollcall }
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app: rollcall }
  ports:
    - { name: clients, port: 7400 }
    - { name: members, port: 7401 }
    - { name: http, port: 7402 }
---
# One address for commands: the members that serve. Give services the names of all members instead.
apiVersion: v1
kind: Service
metadata:
  name: rollcall
  labels: { app: rollcall }
spec:
  selector: { app: rollcall }
  ports:
    - { name: clients, port: 7400, targetPort: clients }
---
# Nodes are drained one after the other. With five members: 4.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: rollcall
  labels: { app: rollcall }
spec:
  minAvailable: 2
  selector:
    matchLabels: { app: rollcall }
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: rollcall
  labels: { app: rollcall }
spec:
  podSelector:
    matchLabels: { app: rollcall }
  policyTypes: [Ingress]
  ingress:
    # Clients, and who reads metrics. Members ask each other here as well.
    - ports:
        - { port: clients }
        - { port: http }
        #+ - { port: 7403 }
    - from:
        - podSelector:
            matchLabels: { app: rollcall }
      ports:
        - { port: members }
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: rollcall
  labels: { app: rollcall }
data:
  # cluster-configs/single.yaml explains every key.
  member.yaml: |
    # The name of the pod.
    memberId: ${HOSTNAME}
    # Not the root of the volume, which may have a lost+found.
    dataDirectory: /var/lib/rollcall/data
    initialMembers:
      - id: rollcall-a-0
        peer: rollcall-a-0.rollcall-members:7401
        client: rollcall-a-0.rollcall-members:7400
      - id: rollcall-b-0
        peer: rollcall-b-0.rollcall-members:7401
        client: rollcall-b-0.rollcall-members:7400
      - id: rollcall-c-0
        peer: rollcall-c-0.rollcall-members:7401
        client: rollcall-c-0.rollcall-members:7400
    # If the pods have addresses of IPv6: "[::]:7400", "[::]:7401" and "[::]:7402".
    listen:
      client: 0.0.0.0:7400
      peer: 0.0.0.0:7401
      http: 0.0.0.0:7402
      #+ web: 0.0.0.0:7403
    tls:
      certificate: /run/secrets/rollcall/member.crt
      key: /run/secrets/rollcall/member.key
      memberCa: /run/secrets/rollcall/members-ca.crt
      clientCa: /run/secrets/rollcall/clients-ca.crt
      # The sidecar of a service mesh passes connections on from a loopback address.
      localPlaintext: false
    # A pod may come back without its volume.
    rejoin: true
    # The certificate that `rollcall init` makes for you. Every other client needs a role.
    auth:
      administrators: [cert:operator]
      enforce: true
---
# A StatefulSet for each member: all pods of one StatefulSet would get the same Secrets, and with them the keys of all
# members. They differ in what the second one names.
apiVersion: v1
kind: List
items:
  - apiVersion: apps/v1
    kind: StatefulSet
    metadata:
      name: rollcall-a
      labels: { app: rollcall }
    spec: &set
      serviceName: rollcall-members
      replicas: 1
      # Nothing else would keep Kubernetes from restarting all members at once.
      updateStrategy: { type: OnDelete }
      selector:
        matchLabels: { app: rollcall, member: a }
      template:
        metadata:
          labels: { app: rollcall, member: a }
        spec: &pod
          # More than stopGraceMs: a member hands leadership over and lets calls end before it goes.
          terminationGracePeriodSeconds: 30
          # The volume "kubernetes" has the token instead, which Kubernetes replaces every hour.
          automountServiceAccountToken: false
          enableServiceLinks: false
          securityContext:
            runAsNonRoot: true
            runAsUser: 1000
            runAsGroup: 1000
            fsGroup: 1000
            fsGroupChangePolicy: OnRootMismatch
            seccompProfile: { type: RuntimeDefault }
          affinity:
            podAntiAffinity:
              requiredDuringSchedulingIgnoredDuringExecution:
                - topologyKey: kubernetes.io/hostname
                  labelSelector:
                    matchLabels: { app: rollcall }
          #+ topologySpreadConstraints:
          #+   - topologyKey: topology.kubernetes.io/zone
          #+     maxSkew: 1
          #+     whenUnsatisfiable: ScheduleAnyway
          #+     labelSelector: { matchLabels: { app: rollcall } }
          containers:
            - name: member
              # Your own, where the nodes find it.
              image: rollcall
              ports:
                - { name: clients, containerPort: 7400 }
                - { name: members, containerPort: 7401 }
                - { name: http, containerPort: 7402 }
              # For the command line in the pod: members take the certificate of another member as that of a client.
              env:
                - name: ROLLCALL_SERVER
                  value: rollcall-a-0.rollcall-members:7400,rollcall-b-0.rollcall-members:7400,rollcall-c-0.rollcall-members:7400
                - { name: ROLLCALL_CA, value: /run/secrets/rollcall/members-ca.crt }
                - { name: ROLLCALL_CERTIFICATE, value: /run/secrets/rollcall/member.crt }
                - { name: ROLLCALL_KEY, value: /run/secrets/rollcall/member.key }
              # No processor limit: a member that has to wait for the processor loses its leadership.
              resources:
                requests: { cpu: 500m, memory: 512Mi }
                #+ limits: { memory: 1Gi }
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: { drop: [ALL] }
              # A member answers once it has read its data: up to 10 minutes.
              startupProbe:
                httpGet: &lives { path: /livez, port: http, scheme: HTTPS }
                periodSeconds: 5
                failureThreshold: 120
              # Not /healthz: a restart does not bring back a leader.
              livenessProbe:
                httpGet: *lives
                timeoutSeconds: 5
                failureThreshold: 6
              # Not /healthz: clients may still get stale answers while there is no leader.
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
            - &configuration { name: configuration, configMap: { name: rollcall } }
            # With these files, members can check the tokens of service accounts (docs/operating/access.md).
            - &kubernetes
              name: kubernetes
              projected:
                sources:
                  - serviceAccountToken: { path: token }
                  - configMap: { name: kube-root-ca.crt, items: [{ key: ca.crt, path: ca.crt }] }
            - { name: tls, secret: { secretName: rollcall-a } }
      volumeClaimTemplates:
        - metadata: { name: data }
          spec:
            accessModes: [ReadWriteOnce]
            resources:
              requests: { storage: 10Gi }
  - apiVersion: apps/v1
    kind: StatefulSet
    metadata:
      name: rollcall-b
      labels: { app: rollcall }
    spec:
      <<: *set
      selector:
        matchLabels: { app: rollcall, member: b }
      template:
        metadata:
          labels: { app: rollcall, member: b }
        spec:
          <<: *pod
          volumes: [*configuration, *kubernetes, { name: tls, secret: { secretName: rollcall-b } }]
  - apiVersion: apps/v1
    kind: StatefulSet
    metadata:
      name: rollcall-c
      labels: { app: rollcall }
    spec:
      <<: *set
      selector:
        matchLabels: { app: rollcall, member: c }
      template:
        metadata:
          labels: { app: rollcall, member: c }
        spec:
          <<: *pod
          volumes: [*configuration, *kubernetes, { name: tls, secret: { secretName: rollcall-c } }]
