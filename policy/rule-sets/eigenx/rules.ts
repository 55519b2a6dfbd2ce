/**
 * Generated from `rules.rego` by test/tools/rule-sets/build.ts: do not edit. As a module, the
 * minified rules need no file access in bundles and browsers.
 * @module
 */

export const EIGENX_RULES_SHA256 =
  'cba30bb4438f712075cfea4faaedf7dccb44bc6f1df17781c06879e44099eeec'

export const EIGENX_RULES: string = String.raw`package agent_policy
import future.keywords.contains
import future.keywords.every
import future.keywords.if
import future.keywords.in
default AddARPNeighborsRequest:=false
default AddSwapPathRequest:=false
default AddSwapRequest:=false
default AllowRequestsFailingPolicy:=false
default CloseStdinRequest:=false
default CopyFileRequest:=false
default CreateContainerRequest:=false
default CreateSandboxRequest:=false
default DestroySandboxRequest:=true
default ExecProcessRequest:=false
default GetDiagnosticDataRequest:=false
default GetIPTablesRequest:=false
default GetMetricsRequest:=false
default GetOOMEventRequest:=true
default GetVolumeStatsRequest:=false
default GuestDetailsRequest:=true
default ListInterfacesRequest:=false
default ListRoutesRequest:=false
default MemAgentCompactConfig:=false
default MemAgentMemcgConfig:=false
default MemHotplugByProbeRequest:=false
default OnlineCPUMemRequest:=true
default PauseContainerRequest:=false
default PullImageRequest:=false
default ReadStreamRequest:=false
default RemoveContainerRequest:=false
default RemoveStaleVirtiofsShareMountsRequest:=true
default ReseedRandomDevRequest:=false
default ResizeVolumeRequest:=false
default ResumeContainerRequest:=false
default SetGuestDateTimeRequest:=false
default SetIPTablesRequest:=false
default SetPolicyRequest:=false
default SignalProcessRequest:=false
default StartContainerRequest:=false
default StartTracingRequest:=false
default StatsContainerRequest:=true
default StopTracingRequest:=false
default TtyWinResizeRequest:=false
default UpdateContainerRequest:=false
default UpdateEphemeralMountsRequest:=false
default UpdateInterfaceRequest:=false
default UpdateRoutesRequest:=false
default VolumeStatsRequest:=false
default WaitProcessRequest:=true
default WriteStreamRequest:=false
ReadStreamRequest if policy_data.request_defaults.ReadStreamRequest==true
SignalProcessRequest if input.signal in{2,3,9,15,28}
z(h)if h==null
z(h)if h==[]
z(h)if h=={}
z(h)if h==""
i(yd,c)if z(object.get(yd,c,null))
p(c):=object.get(input.OCI.Annotations,c,"")
V:="io.katacontainers.pkg.oci.container_type"
xx:="io.kubernetes.cri.container-type"
W:="io.kubernetes.cri-o.ContainerType"
t:={"type":xx,"name":"io.kubernetes.cri.container-name","image":"io.kubernetes.cri.image-name"}if not M
t:={"type":W,"name":"io.kubernetes.container.name","image":"io.kubernetes.cri-o.ImageName"}if M
M if p(W)!=""
j:=input.OCI.Process if input.OCI
j:=input.process if not input.OCI
k:={c:h|some c,h in data.pstate}
r(c,h):={"op":"add","path":concat("/",["/pstate",c]),"value":h}
CreateSandboxRequest:={"allowed":true,"ops":[r("sandbox",true)]}if{k=={}
i(input,"guest_hook_path")
i(input,"kernel_modules")
object.get(input,"sandbox_pidns",false)==false
every a in object.get(input,"storages",[]){ye(a)}}
ye(a)if{a.driver=="ephemeral"
a.source=="shm"
a.fstype=="tmpfs"
a.mount_point=="/run/kata-containers/sandbox/shm"
i(a,"driver_options")
X(a,"^(noexec|nosuid|nodev|mode=1777|size=[0-9]{1,20})$")
N(a)}
CreateContainerRequest:={"allowed":true,"ops":array.concat([r(input.container_id,A)],yf)}if{count(Y)==0}
CreateContainerRequest:=false if{count(Y)>0
print(reason)}
Y:={yg|some yg in yh[B]}-f
default B:="container"
B:="sandbox"if p(t.type)=="sandbox"
yh:={"sandbox":array.concat(xy,["pause image","pause process"]),"container":array.concat(xy,["name","image","storages","command","working directory","user","groups","capabilities","privileges","read-only root","environment","boot values","required mounts","volumes",]),}
xy:=["id","streams","devices","namespaces","sysctls","hidden paths","annotations","mounts","rlimits","cgroup"]
reason:=concat("",["container ",A," is not as released: ",concat(", ",sort(Y|u))])
u contains concat(" ",["variable",split(d,"=")[0]])if{g
some d in j.Env
not C(d)}
u contains concat(" ",["missing variable",split(d,"=")[0]])if{some d in Z
not d in j.Env}
u contains concat(" ",["missing mount",xa])if{g
some xa in xz}
u contains concat(" ",["mount",b.destination])if{some b in input.OCI.Mounts
not v(b)}
u contains concat(" ",["annotation",c])if{some c,_ in input.OCI.Annotations
not D(c)}
u contains concat(" ",["image",a.source])if{g
some a in input.storages
a.driver=="image_guest_pull"
not xA(a.source)}
A:="POD"if B=="sandbox"
A:=p(t.name)if B=="container"
A:=k[input.container_id]if not input.OCI
g:=e if{B=="container"
some e in policy_data.containers
e.name==A}
f contains"name"if g
f contains"id"if{regex.match("^[A-Za-z0-9]+$",input.container_id)
not input.container_id in{"image","sandbox","shared"}
not k[input.container_id]
input.OCI.Root.Path==xB}
xB:=concat("",["/run/kata-containers/",input.container_id,"/rootfs"])
f contains"streams"if{every yi in ["stdin_port","stdout_port","stderr_port"]{object.get(input,yi,0)in{0,null}}
object.get(j,"Terminal",false)==false}
f contains"devices"if{every c in ["shared_mounts","string_user","devices"]{i(input,c)}
every c in ["Solaris","Windows"]{i(input.OCI,c)}
xC(object.get(input.OCI,"Hooks",null))
every c in ["Devices","UIDMappings","GIDMappings","MountLabel","RootfsPropagation","IntelRdt","Seccomp"]{i(input.OCI.Linux,c)}
every c in ["Devices","BlockIO","Network"]{i(object.get(input.OCI.Linux,"Resources",{}),c)}}
f contains"rlimits"if{every xD in object.get(j,"Rlimits",[]){xD.Soft>={"RLIMIT_NOFILE":1024,"RLIMIT_NPROC":1024,"RLIMIT_MEMLOCK":65536}[xD.Type]}}
f contains"cgroup"if i(input.OCI.Linux,"CgroupsPath")
f contains"cgroup"if{m:=input.OCI.Linux.CgroupsPath
endswith(m,input.container_id)
regex.match("^((/k8s[.]io)?(/[A-Za-z0-9_-]+)*/(crio-)?|[A-Za-z0-9_-]+[.]slice:[a-z-]+:)$",trim_suffix(m,input.container_id))}
xC(xb)if xb==null
xC(xb)if{every _,yj in xb{z(yj)}}
f contains"namespaces"if{object.get(input,"sandbox_pidns",false)==false
xc:=input.OCI.Linux.Namespaces
every n in xc{xE(n)}
xd:={n.Type|some n in xc}
count(xd)==count(xc)
{"ipc","uts"}-xd==set()
count(xd&{"mount","mnt"})==1}
xE(n)if{n.Type in{"ipc","uts","mount","mnt","pid","cgroup"}
n.Path==""}
xE(n)if{n.Type=="network"
n.Path=="/run/netns/podns"}
f contains"sysctls"if{every c,h in object.get(input.OCI.Linux,"Sysctl",{}){xF(c,h)}}
xF(c,h)if yk[c]==h
xF(c,h)if{policy_data.sysctls[c]==h
regex.match("^(kernel[.](shm|msg|sem)|fs[.]mqueue[.]|net[.])[a-z0-9_./-]*$",c)}
yk:={"net.ipv4.ip_unprivileged_port_start":"0","net.ipv4.ping_group_range":"0 2147483647",}
f contains"hidden paths"if{every c in ["MaskedPaths","ReadonlyPaths"]{xG(object.get(input.OCI.Linux,c,[]))}}
xG(xe)if xe==null
xG(xe)if{every m in xe{regex.match("^/(proc|sys)/[A-Za-z0-9_/-]+$",m)}}
f contains"annotations"if{every c,_ in input.OCI.Annotations{D(c)}}
D(c)if{startswith(c,"io.kubernetes.cri.")
not M}
D(c)if c in{V,"io.katacontainers.pkg.oci.bundle_path","io.kubernetes.container.terminationMessagePath","io.kubernetes.container.terminationMessagePolicy","nerdctl/network-namespace",}
D(c)if startswith(c,"io.katacontainers.config.")
D(c)if{M
not regex.match("^(cdi[.]k8s[.]io/|io[.]katacontainers[.]pkg[.]|io[.]kubernetes[.]cri[.])",c)}
f contains"mounts"if{every b in input.OCI.Mounts{v(b)}
count({b.destination|some b in input.OCI.Mounts})==count(input.OCI.Mounts)
count(xf)<2
every xg in xf{not k[concat(".",["copies",xg])]}}
f contains"pause image"if{p(V)=="pod_sandbox"
count(input.storages)==1
xH(input.storages[0])}
f contains"pause process"if{j.Args==["/pause"]
every d in object.get(j,"Env",[]){xh(d)}}
xh(d)if d=="PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
xh(d)if xi(d)
xh(d)if O("hostname",d)
f contains"command"if j.Args==xI(g.args)
f contains"working directory"if j.Cwd==g.cwd
f contains"privileges"if j.NoNewPrivileges==g.no_new_privileges
f contains"read-only root"if input.OCI.Root.Readonly==g.readonly_root
f contains"user"if{xj:=j.User
xj.UID==g.user.uid
xj.GID==g.user.gid
i(xj,"Username")
i(j,"SelinuxLabel")}
f contains"groups"if{every xk in object.get(j.User,"AdditionalGids",[]){xl(xk)}}
xl(_)if g.user.uid==0
xl(xk)if xk in g.user.additional_gids
f contains"capabilities"if{every yl in ["Ambient","Bounding","Effective","Inheritable","Permitted"]{xJ(object.get(j.Capabilities,yl,[]))}}
xJ(xm)if xm==null
xJ(xm)if{every E in xm{xK(E)}}
xK(E)if E in g.capabilities
xK(E)if concat("",["CAP_",E])in g.capabilities
f contains"image"if{p(t.type)=="container"
p(V)=="pod_container"
F:=[a|some a in input.storages;a.driver=="image_guest_pull"]
count(F)==1
P:=xH(F[0])
P[t.image]==F[0].source
p(t.image)==F[0].source
xA(F[0].source)}
xA(ym)if{[yn,yo]:=split(ym,"@")
yo==g.image_digest
not contains(Q(yn),":")}
xH(a):=P if{a.driver=="image_guest_pull"
a.fstype=="overlay"
a.mount_point==xB
i(a,"options")
N(a)
count(a.driver_options)==1
startswith(a.driver_options[0],"image_guest_pull=")
q:=json.unmarshal(substring(a.driver_options[0],count("image_guest_pull="),-1))
P:=q.metadata
every c in [xx,W]{object.get(P,c,"")==p(c)}}
Q(m):=G[count(G)-1]if G:=split(m,"/")
f contains"environment"if{R:=j.Env
every d in Z{d in R}
every d in R{C(d)}
count({split(d,"=")[0]|some d in R})==count(R)}
Z:=xI(g.env)
C(d)if d in Z
C(d)if xi(d)
xi(d)if d=="TERM=xterm"
xi(d)if{startswith(d,"GOMAXPROCS=")
regex.match("^GOMAXPROCS=[0-9]{1,4}$",d)}
C(d)if{some c in g.open_env
startswith(d,concat("",[c,"="]))
regex.match("^[^=]+=[A-Za-z0-9.,:_/-]{0,253}$",d)
not startswith(d,concat("",[c,"=sealed."]))}
C(d)if{some yp in policy_data.env_patterns
O(yp,d)}
O("hostname",d)if{startswith(d,"HOSTNAME=")
not startswith(d,"HOSTNAME=sealed.")
regex.match("^HOSTNAME=[A-Za-z0-9_.-]{0,253}$",d)}
O("service_links",d)if xL(d)
O("kubernetes_links",d)if{startswith(d,"KUBERNETES_")
xL(d)}
xL(d)if{some yq,xn in yr
contains(d,yq)
regex.match(xn,d)}
yr:={"_SERVICE_HOST=":"^[A-Z][A-Z0-9_]*_SERVICE_HOST=[0-9a-f.:]{2,45}$","_SERVICE_PORT":"^[A-Z][A-Z0-9_]*_SERVICE_PORT(_[A-Z0-9_]+)?=[0-9]{1,5}$","://":"^[A-Z][A-Z0-9_]*_PORT(_[0-9]{1,5}_(TCP|UDP|SCTP))?=(tcp|udp|sctp)://[0-9a-f.:\\[\\]]{2,53}$","P_PROTO=":"^[A-Z][A-Z0-9_]*_PORT_[0-9]{1,5}_(TCP|UDP|SCTP)_PROTO=(tcp|udp|sctp)$","P_PORT=":"^[A-Z][A-Z0-9_]*_PORT_[0-9]{1,5}_(TCP|UDP|SCTP)_PORT=[0-9]{1,5}$","P_ADDR=":"^[A-Z][A-Z0-9_]*_PORT_[0-9]{1,5}_(TCP|UDP|SCTP)_ADDR=[0-9a-f.:]{2,45}$",}
ys:={"ip":"^([0-9]{1,3}([.][0-9]{1,3}){3}|([0-9a-f]{0,4}:){2,7}[0-9a-f]{0,4})$","label":"^[a-z0-9][a-z0-9-]{0,62}$","domain":"^[a-z0-9][a-z0-9-]{0,62}([.][a-z0-9][a-z0-9-]{0,62}){0,7}$","number":"^[0-9]{1,20}$",}
xM:=object.get(g,"boot_values",{})
xN:={concat("",["$(",c,")"]):h|some c,yt in xM
h:=yu(concat("",[c,"="]))
regex.match(ys[yt],h)}
yu(xO):=yv[0]if{yv:=[trim_prefix(d,xO)|some d in j.Env;startswith(d,xO)]}
f contains"boot values"if count(xN)==count(xM)
xI(yw):=[strings.replace_n(xN,yx)|some yx in yw]
ExecProcessRequest if xP
ExecProcessRequest:=false if{not xP
print("the release lets nobody run this command in its containers")}
xP if{j.Args in g.exec
i(input,"string_user")
i(j,"Capabilities")
{"streams","working directory","user","groups","environment","boot values","rlimits"}-f==set()}
f contains"storages"if{every a in input.storages{xo(a)}
xp("volume")
xp("source")
xp("mount_point")}
xo(a)if a.driver=="image_guest_pull"
xo(a)if xq(a)
xo(a)if{xQ(a)
some l in S
l.mount_point==a.mount_point}
xq(a)if{policy_data.shared_scratch==true
a.driver=="local"
a.source=="local"
a.fstype=="local"
regex.match("^/run/kata-containers/shared/containers/(passthrough/)?[a-z0-9]+/rootfs/local/[a-z0-9-]+$",a.mount_point)
i(a,"driver_options")
X(a,"^(mode=0777|fsgid=[0-9]{1,10})$")
N(a)}
xq(a)if{a.driver=="ephemeral"
a.source=="tmpfs"
a.fstype=="tmpfs"
regex.match("^/run/kata-containers/sandbox/ephemeral/[a-z0-9-]+$",a.mount_point)
i(a,"driver_options")
X(a,"^fsgid=[0-9]{1,10}$")
N(a)}
X(a,xn)if{every o in object.get(a,"options",[]){regex.match(xn,o)}}
N(a)if{i(a,"fs_group")
object.get(a,"shared",false)==false}
xQ(a)if{a.shared==true
"encryption_key=ephemeral"in a.driver_options
every o in a.driver_options{o in{"encryption_key=ephemeral","create_filesystem"}}
a.fstype=="ext4"
i(a,"options")
H:=object.get(a,"fs_group",null)
xR(H)
regex.match("^/run/kata-containers/sandbox/storage/[A-Za-z0-9_=-]+$",a.mount_point)
regex.match(yy[a.driver],a.source)}
xR(H)if H==null
xR(H)if xl(H.group_id)
yy:={"scsi":"^(0|[1-9][0-9]{0,2}):(0|[1-9][0-9]{0,2})$","blk":"^[0-9a-f]{2}(/[0-9a-f]{2}){0,3}$",}
xS:=S|{l|some c,l in k;startswith(c,"disk.")}
S:={l|some a in input.storages
xQ(a)
some b in input.OCI.Mounts
b.source==a.mount_point
some e in g.mounts
e.destination==b.destination
l:={"volume":e.volume,"source":a.source,"mount_point":a.mount_point}}
xp(yz)if count({l[yz]|some l in xS})==count(xS)
xT:={[e.volume,b.source]|some e in g.mounts
some b in input.OCI.Mounts
e.destination==b.destination}
xU:=xT|{q|some c,q in k;startswith(c,"volume.")}
f contains"volumes"if count({q[0]|some q in xU})==count(xU)
yf:=array.concat(array.concat([r(concat(".",["disk",l.volume]),l)|some l in S],[r(concat(".",["volume",q[0]]),q)|some q in xT],),[r(concat(".",["copies",xg]),true)|some xg in xf],)
v(b)if{b.type_ in yA[b.destination]
b.source in{"proc","tmpfs","devpts","mqueue","sysfs","cgroup","cgroup2"}
xr(b)}
v(b)if{b.destination=="/dev/shm"
b.source=="/run/kata-containers/sandbox/shm"
T(b)}
v(b)if{b.destination=="/dev/shm"
b.source=="shm"
b.type_=="tmpfs"
xr(b)}
v(b)if{b.destination in{"/etc/hosts","/etc/hostname","/etc/resolv.conf","/dev/termination-log","/run/.containerenv"}
xs(b)}
v(b)if{some e in g.mounts
e.destination==b.destination
xV(e,b)
U(e,b)}
f contains"required mounts"if count(xz)==0
xz:=yB-yC
yB:={"/proc","/dev","/dev/pts","/dev/shm","/sys"}|{e.destination|some e in g.mounts
e.kind!="image_volume"
e.destination!="/var/run/secrets/kubernetes.io/serviceaccount"}
yC:={b.destination|some w,b in input.OCI.Mounts;not yD(w,b.destination)}
yD(w,xa)if{some yE,b in input.OCI.Mounts
yE>w
startswith(xa,concat("",[b.destination,"/"]))}
yA:={"/proc":{"proc"},"/dev":{"tmpfs"},"/dev/pts":{"devpts"},"/dev/mqueue":{"mqueue"},"/sys":{"sysfs"},"/sys/fs/cgroup":{"cgroup","cgroup2"},}
xr(b)if{every o in b.options{regex.match("^(ro|rw|nosuid|noexec|nodev|relatime|strictatime|newinstance|(mode|ptmxmode|gid|size)=[0-9]{1,12}k?)$",o)}}
xr(b)if{b.destination=="/sys/fs/cgroup"
every o in b.options{regex.match("^(ro|rw|nosuid|noexec|nodev|relatime|nsdelegate|memory_recursiveprot)$",o)}}
T(b)if{b.type_ in{"bind","local"}
every o in b.options{o in{"bind","rbind","private","rprivate","ro","rw","nosuid","noexec","nodev"}}}
xs(b)if{T(b)
b.type_=="bind"
I:=xW(b.source)
concat("-",array.slice(I,2,count(I)))==Q(b.destination)}
xW(m):=split(substring(m,count(J),-1),"-")if{startswith(m,J)
regex.match("^[a-z0-9]+-[0-9a-f]{16}-[A-Za-z0-9._-]+$",substring(m,count(J),-1))}
xf:={xW(b.source)[0]|some b in input.OCI.Mounts}
J:="/run/kata-containers/shared/containers/"
xV(e,b)if{e.read_only==true
"ro"in b.options
not"rw"in b.options}
xV(e,b)if{e.read_only==false
not"ro"in b.options}
U(e,b)if{e.kind=="scratch"
T(b)
some a in input.storages
xq(a)
a.mount_point==b.source
Q(b.source)==e.volume}
U(e,b)if{e.kind=="scratch"
T(b)
some l in S
l.mount_point==b.source}
U(e,b)if{e.kind in{"files","file"}
e.read_only==true
xs(b)}
U(e,b)if{e.kind=="image_volume"
xs(b)}
StartContainerRequest:={"allowed":true,"ops":array.concat([r(xX,input.container_id)],yF)}if{xX:=concat(".",["running",k[input.container_id]])
not k[xX]
not xY
yF:=[r("main.begun",true)|g.stage=="main"]}
StartContainerRequest:=false if{k[concat(".",["running",k[input.container_id]])]
print("a container of that name runs already")}
StartContainerRequest:=false if{xY
print("an init container does not run again after the main ones have begun")}
xY if{g.stage=="init"
k["main.begun"]}
RemoveContainerRequest:={"allowed":true,"ops":[{"op":"remove","path":concat("/",["/pstate",c])}|some c,yG in k
startswith(c,"running.")
yG==input.container_id]}
CopyFileRequest if{xt
count(K)==1
x in{"hosts","hostname","resolv.conf","termination-log",".containerenv"}}
CopyFileRequest if{x in L("files")
not x in L("image_volume")
xu}
CopyFileRequest if{xt
count(K)==1
x in L("file")
not x in L("image_volume")}
CopyFileRequest if{xZ
count(K)==1
x in L("image_volume")}
L(yH):={Q(b.destination)|some e in policy_data.containers
some b in e.mounts
b.kind==yH}
K:=G if{i(input,"symlink_src")
startswith(input.path,J)
G:=split(substring(input.path,count(J),-1),"/")
every ya in G{regex.match("^[A-Za-z0-9._-]+$",ya)
not ya in{".",".."}}}
x:=concat("-",array.slice(I,2,count(I)))if{regex.match("^[a-z0-9]+-[0-9a-f]{16}-",K[0])
I:=split(K[0],"-")}
xt if{input.file_mode>=32768
input.file_mode<33280}
xZ if{input.file_mode>=16384
input.file_mode<20480}
xu if xt
xu if xZ
xu if{input.file_mode>=40960
input.file_mode<45056
yb}
yb if{regex.match("^[.]{2}[^/]",input.symlink_target)
not".."in split(input.symlink_target,"/")}
yb if{input.data[0]==46
input.data[1]==46
input.data[2]!=47
not yI(input.data)}
yI(xv)if{some w,yJ in xv
yJ==47
xv[w+1]==46
xv[w+2]==46}
UpdateInterfaceRequest if{regex.match("^([0-9A-Fa-f]{2}:){5}[0-9A-Fa-f]{2}$",input.interface.hwAddr)
regex.match("[1-9A-Fa-f]",input.interface.hwAddr)
input.interface.name!="lo"
object.get(input.interface,"device","")!="lo"
every s in object.get(input.interface,"IPAddresses",[]){not y(s.address)}}
UpdateRoutesRequest if{every xw in input.routes.Routes{xw.device!="lo"
not y(object.get(xw,"dest",""))
not y(object.get(xw,"source",""))}}
AddARPNeighborsRequest if{every yc in input.neighbors.ARPNeighbors{yc.device!="lo"
not y(yc.toIPAddress.address)}}
y(s)if startswith(s,"127.")
y(s)if regex.match("^[0:]*:0*1(/|$)",s)
y(s)if regex.match("^[0:]*:0[.]0[.]0[.]1(/|$)",s)`
